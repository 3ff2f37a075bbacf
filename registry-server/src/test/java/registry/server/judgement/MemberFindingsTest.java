package registry.server.judgement;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.tuple;

import java.time.Instant;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import registry.api.Judgement.Finding;
import registry.server.TestServer.FakeMembers;
import registry.server.acl.Authorizer;
import registry.server.leader.Members;
import registry.server.leader.Members.State;

class MemberFindingsTest {
    /** The first is the default of {@code registry tls}, the second that of daily certificates. */
    @ParameterizedTest
    @CsvSource(
            delimiter = '|',
            textBlock =
                    """
                    2026-01-01T00:00:00Z/2027-01-01T00:00:00Z | 2026-12-01T23:59:59Z | 2026-12-02T00:00:00Z
                    2026-12-01T00:00:00Z/2026-12-02T00:00:00Z | 2026-12-01T21:35:59Z | 2026-12-01T21:36:00Z
                    """)
    void certificatesAreNamedWhenATenthOfTheirLifeIsLeft(
            String valid, Instant before, Instant due) {
        var members = new FakeMembers();
        members.put("n1", "10.0.0.1", 0, State.ALIVE, "", Map.of(Members.AUTHORITY, valid));
        assertThat(problems(members, before)).isEmpty();
        assertThat(problems(members, due))
                .singleElement()
                .satisfies(finding -> {
                    assertThat(finding.since()).isEqualTo(due);
                    assertThat(finding.message())
                            .startsWith("The certificate authorities of n1 exp");
                });
    }

    @Test
    void agentsWhoseCertificatesEndAreNamedTogether() {
        var members = new FakeMembers();
        String first = "2026-01-01T00:00:00Z/2026-12-30T12:00:00Z";
        String second = "2026-01-01T00:00:00Z/2027-01-02T00:00:00Z";
        members.put("n1", "10.0.0.1", 0, State.ALIVE, "", Map.of(Members.CERTIFICATE, second));
        members.put("n2", "10.0.0.1", 0, State.ALIVE, "", Map.of(Members.CERTIFICATE, first));
        members.put("n3", "10.0.0.1", 0, State.FAILED, "", Map.of(Members.CERTIFICATE, first));
        members.put("n4", "10.0.0.1", 0, State.ALIVE, "", Map.of(Members.CERTIFICATE, "/"));
        members.put("n5", "10.0.0.1", 0, State.ALIVE, "", Map.of());
        assertThat(textsAt(members, "2026-12-24T00:00:00Z"))
                .containsExactly(
                        "The certificates of n2 and n1 expire on 2026-12-30 at 12:00 UTC: write new ones in their place, and run \"registry reload\" there");
        assertThat(problems(members, Instant.parse("2026-12-31T00:00:00Z")))
                .extracting(finding -> finding.message().replaceFirst(": .*", ""), Finding::since)
                .containsExactly(
                        tuple(
                                "The certificates of n2 have expired",
                                Instant.parse("2026-12-30T12:00:00Z")),
                        tuple(
                                "The certificates of n1 expire on 2027-01-02 at 00:00 UTC",
                                Instant.parse("2026-12-03T00:00:00Z")));
    }

    @Test
    void whatAgentsAreRefusedIsSaidOncePerReason() {
        var members = new FakeMembers();
        Map<String, String> web = Map.of(Members.REFUSED + "web", "access control refuses it");
        members.put("n1", "10.0.0.1", 0, State.ALIVE, "", web);
        members.put("n2", "10.0.0.1", 0, State.ALIVE, "", web);
        members.put("n3", "10.0.0.1", 0, State.ALIVE, "", Map.of(Members.REFUSED, "no room"));
        members.put("n4", "10.0.0.1", 0, State.FAILED, "", web);
        members.put("n5", "10.0.0.1", 0, State.ALIVE, "", Map.of("another", "fact"));
        assertThat(textsAt(members, "2026-12-24T00:00:00Z"))
                .containsExactly(
                        "web on n1 and n2 can't register: access control refuses it",
                        "n3 can't register: no room");
    }

    @Test
    void whatAgentsWarnOfIsSaidWithTheirNames() {
        var members = new FakeMembers();
        Map<String, String> full = Map.of(Members.WARNING + "disk", "the disk is full");
        members.put("n1", "10.0.0.1", 0, State.ALIVE, "", full);
        members.put("n2", "10.0.0.1", 0, State.FAILED, "", full);
        members.put("n3", "10.0.0.1", 0, State.LEFT, "", full);
        assertThat(textsAt(members, "2026-12-24T00:00:00Z"))
                .containsExactlyInAnyOrder("n1: the disk is full", "n2: the disk is full");
    }

    private static List<String> textsAt(FakeMembers members, String now) {
        return problems(members, Instant.parse(now)).stream().map(Finding::message).toList();
    }

    private static List<Finding> problems(FakeMembers members, Instant now) {
        return MemberFindings.of(members.all(), Authorizer.ALLOW_ALL, now);
    }
}
