package registry.server.health.summary;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.tuple;
import static registry.server.state.State.empty;

import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import registry.api.HealthSummary.Problem;
import registry.common.acl.Authorizer;
import registry.common.identity.MembershipView;
import registry.common.identity.MembershipView.State;
import registry.server.TestServer.FakeMembers;

class MemberFindingsTest {
    /**
     * The first certificate is valid for one year, which is the default of {@code registry tls}. The second is valid
     * for one day.
     */
    @ParameterizedTest
    @CsvSource(delimiter = '|', textBlock = """
                    2026-01-01T00:00:00Z/2027-01-01T00:00:00Z | 2026-12-01T23:59:59Z | 2026-12-02T00:00:00Z
                    2026-12-01T00:00:00Z/2026-12-02T00:00:00Z | 2026-12-01T21:35:59Z | 2026-12-01T21:36:00Z
                    """)
    void reportsCertificateInLastTenthOfLifetimeUpTo30Days(String valid, Instant before, Instant due) {
        var members = new FakeMembers();
        members.put("n1", "10.0.0.1", 0, State.ALIVE, "", Map.of(MembershipView.CA_CERTIFICATE, valid));
        assertThat(problems(members, before)).isEmpty();
        assertThat(problems(members, due)).singleElement().satisfies(problem -> {
            assertThat(problem.since()).isEqualTo(due);
            assertThat(problem.title()).startsWith("CA certificates on n1 exp");
        });
    }

    @Test
    void groupsNodesWithExpiringCertificates() {
        var members = new FakeMembers();
        String first = "2026-01-01T00:00:00Z/2026-12-30T12:00:00Z";
        String second = "2026-01-01T00:00:00Z/2027-01-02T00:00:00Z";
        members.put("n1", "10.0.0.1", 0, State.ALIVE, "", Map.of(MembershipView.CERTIFICATE, second));
        members.put("n2", "10.0.0.1", 0, State.ALIVE, "", Map.of(MembershipView.CERTIFICATE, first));
        members.put("n3", "10.0.0.1", 0, State.LEFT, "", Map.of(MembershipView.CERTIFICATE, first));
        members.put("n4", "10.0.0.1", 0, State.ALIVE, "", Map.of(MembershipView.CERTIFICATE, "/"));
        members.put("n5", "10.0.0.1", 0, State.ALIVE, "", Map.of());
        assertThat(messagesAt(members, "2026-12-24T00:00:00Z"))
                .containsExactly("TLS certificates on n2 and n1 expire on 2026-12-30 at 12:00 UTC");
        assertThat(problems(members, Instant.parse("2026-12-31T00:00:00Z")))
                .extracting(Problem::describe, Problem::since)
                .containsExactly(tuple(
                        "TLS certificates on n2 have expired: those on n1 expire on 2027-01-02 at 00:00 UTC",
                        Instant.parse("2026-12-30T12:00:00Z")));
    }

    @Test
    void groupsFailedRegistrationsByServiceAndReason() {
        var members = new FakeMembers();
        Map<String, String> web = Map.of(MembershipView.REJECTED_SERVICE_PREFIX + "web", "permission denied");
        members.put("n1", "10.0.0.1", 0, State.ALIVE, "", web);
        members.put("n2", "10.0.0.1", 0, State.ALIVE, "", web);
        members.put("n3", "10.0.0.1", 0, State.ALIVE, "", Map.of(MembershipView.REJECTED_SERVICE_PREFIX, "no room"));
        members.put("n4", "10.0.0.1", 0, State.LEFT, "", web);
        members.put("n5", "10.0.0.1", 0, State.ALIVE, "", Map.of("another", "fact"));
        assertThat(messagesAt(members, "2026-12-24T00:00:00Z"))
                .containsExactly(
                        "Failed to register service web on n1 and n2: permission denied",
                        "Failed to register node n3: no room");
    }

    @Test
    void advisesToStopOldHostIfNodeNameIsReserved() {
        var members = new FakeMembers();
        String reason = "the node name belongs to another installation. Only if you reinstalled";
        members.put("-n 1", "10.0.0.1", 0, State.ALIVE, "", Map.of(MembershipView.REJECTED_SERVICE_PREFIX, reason));

        assertThat(problems(members, Instant.EPOCH).getFirst().detail()).endsWith("registry force-leave -- '-n 1'");
        assertThat(problems(members, Instant.EPOCH))
                .flatMap(Problem::advice)
                .singleElement()
                .asString()
                .contains("stop the old one before force-leave, and again if it returns");
    }

    @Test
    void reportsWarningsOfLiveAndFailedMembers() {
        var members = new FakeMembers();
        Map<String, String> full = Map.of(MembershipView.WARNING + "disk", "the disk is full");
        members.put("n1", "10.0.0.1", 0, State.ALIVE, "", full);
        members.put("n2", "10.0.0.1", 0, State.FAILED, "", full);
        members.put("n3", "10.0.0.1", 0, State.LEFT, "", full);
        assertThat(messagesAt(members, "2026-12-24T00:00:00Z"))
                .containsExactlyInAnyOrder(
                        "The agent on n1 reports a warning: the disk is full",
                        "The agent on n2 reports a warning: the disk is full");
    }

    private static List<String> messagesAt(FakeMembers members, String now) {
        return problems(members, Instant.parse(now)).stream()
                .map(Problem::describe)
                .toList();
    }

    private static List<Problem> problems(FakeMembers members, Instant now) {
        List<Problem> problems = new ArrayList<>(MemberFindings.of(members.all(), Authorizer.ALLOW_ALL, now));
        problems.addAll(RejectedRegistrations.of(members.all(), empty(), Authorizer.ALLOW_ALL)
                .problems());
        return problems;
    }
}
