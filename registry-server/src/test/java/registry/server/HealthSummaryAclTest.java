package registry.server;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.time.Instant;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import registry.api.KvWrite;
import registry.api.Session;
import registry.common.identity.MembershipView;
import registry.rpc.Credential;
import registry.rpc.ServerRequest;
import registry.server.config.AclConfig;
import registry.server.health.summary.HealthSummaryEndpoint;
import registry.server.raft.Consensus;
import registry.testsupport.PermissionProbes;

/** Tests what the health summary reveals about services that a token cannot see in the catalog. */
class HealthSummaryAclTest {
    @AutoClose
    private TestServer test;

    /** The service {@code ledger} has left with node1, and {@code shop} has moved to node2. */
    @BeforeEach
    void removeNode(@TempDir Path directory) {
        test = new TestServer(directory, AclConfig.OFF, PermissionsTest::resolve);

        register("node1", "ledger");
        register("node1", "shop");
        register("node2", "shop");
        test.as(PermissionProbes.ALL).deregister("{\"Node\": \"node1\"}");
    }

    @Test
    void showsDisappearedServiceToTokenThatCanReadIt() {
        assertThat(summary("")).contains("ledger is down", "node1", "\"Complete\":true");
    }

    @Test
    void hidesDisappearedServiceWithoutPermissionForServiceOrNode() {
        assertThat(summary("service \"ledger\" { policy = \"deny\" }"))
                .doesNotContain("ledger", "node1")
                .contains("\"Complete\":false");
        assertThat(summary("node \"node1\" { policy = \"deny\" }"))
                .doesNotContain("ledger", "node1")
                .contains("\"Complete\":false");
    }

    @Test
    void doesNotReportServiceAsGoneIfItsInstancesAreHidden() {
        assertThat(summary("node \"node2\" { policy = \"deny\" }"))
                .contains("ledger is down")
                .doesNotContain("shop");
    }

    @Test
    void dismissalTreatsUnreadableProblemAsUnknown() {
        assertThatThrownBy(() -> dismiss("node:node1", "node \"node1\" { policy = \"deny\" }"))
                .hasMessageContaining("No current problem");
        assertThat(summary("")).contains("ledger is down");
    }

    @Test
    void dismissalEndsOnlyTheProblemsOfReadableServices() {
        dismiss("node:node1", "service \"ledger\" { policy = \"deny\" }");
        assertThat(summary("")).contains("ledger is down");

        dismiss("node:node1", "");
        assertThat(summary("")).doesNotContain("ledger");
    }

    private void dismiss(String id, String denial) {
        TestServer.write(
                test.server,
                ServerRequest.of(
                        TestRoutes.named("PUT /v1/health/dismiss/"),
                        new Credential.Token(PermissionProbes.ALL + denial),
                        id));
    }

    private void register(String node, String service) {
        test.as(PermissionProbes.ALL)
                .register("{\"Node\": \"%s\", \"Address\": \"x\", \"Service\": {\"Service\": \"%s\"}}"
                        .formatted(node, service));
    }

    private String summary(String denial) {
        return summaryWith(PermissionProbes.ALL + denial);
    }

    /** These findings come from gossip and Raft, so the filters of the catalog do not apply. */
    @ParameterizedTest
    @CsvSource(delimiter = '|', textBlock = """
                    warned   | node:warned:read
                    expired  | node:expired:read
                    rejected | node:rejected:read service:web:read
                    homeless | node:homeless:read
                    stranger | node:stranger:read
                    voter2   | node:voter2:read
                    n1       | node:n1:read
                    """)
    void namesMemberOnlyToTokenThatCanReadIt(String name, String needs) {
        test.consensus.setClusterId("ours");
        test.consensus.setHeaps(
                List.of(
                        test.consensus.peers().getFirst(),
                        new Consensus.Peer("id-2", "voter2", "127.0.0.2:8300", false, true)),
                Map.of());
        Map.of(
                        "warned", Map.of(MembershipView.WARNING + "disk", "full"),
                        "expired", Map.of(MembershipView.CERTIFICATE, "2001-01-01T00:00:00Z/2002-01-01T00:00:00Z"),
                        "rejected", Map.of(MembershipView.REJECTED_SERVICE_PREFIX + "web", "no"),
                        "homeless", Map.of(MembershipView.REJECTED_SERVICE_PREFIX, "no"),
                        "stranger", Map.of(MembershipView.CLUSTER_ID, "theirs"))
                .forEach((member, metadata) ->
                        test.members.put(member, "10.0.0.1", 0, MembershipView.State.ALIVE, "", metadata));
        List<String> required = List.of(needs.split(" "));

        for (String rules : PermissionProbes.sufficient(required)) {
            assertThat(summaryWith(rules)).contains(name);
        }
        for (String rules : PermissionProbes.insufficient(required).values()) {
            assertThat(summaryWith(rules)).doesNotContain(name);
        }
    }

    @ParameterizedTest
    @CsvSource({"service, Billing", "service_prefix, Bill"})
    void hidesUnregisteredInstanceFromTokenWithDenyRule(String resource, String name) {
        var metadata = Map.of(MembershipView.REJECTED_SERVICE_PREFIX + "billing-1", "no");
        test.members.put("node2", "10.0.0.1", 0, MembershipView.State.ALIVE, "", metadata);

        assertThat(summary("")).contains("billing-1");
        assertThat(summary("%s \"%s\" { policy = \"deny\" }".formatted(resource, name)))
                .doesNotContain("billing-1")
                .contains("\"Complete\":false");
    }

    /** Gossip has the instance's ID in lowercase, and at most 200 characters of it. */
    @ParameterizedTest
    @CsvSource({"node3, Blue, 1", "node3, Blue, 60", "node2, Billing, 1"})
    void authorizesRejectionByNameOfItsService(String node, String idPart, int repetitions) {
        String id = idPart.repeat(repetitions);
        String instance = """
                {"Node": "node3", "Address": "x", "Service": {"ID": "%s", "Service": "Billing"}}
                """.formatted(id);
        TestServer.write(
                test.server,
                ServerRequest.of(
                                TestRoutes.named("PUT /v1/catalog/register"),
                                new Credential.Token(PermissionProbes.ALL))
                        .withBody(instance.getBytes(StandardCharsets.UTF_8)));
        String gossipedId = "%.200s".formatted(id.toLowerCase(Locale.ROOT));
        var metadata = Map.of(MembershipView.REJECTED_SERVICE_PREFIX + gossipedId, "no");
        test.members.put(node, "10.0.0.1", 0, MembershipView.State.ALIVE, "", metadata);
        List<String> required = List.of("node:" + node + ":read", "service:Billing:read");

        for (String rules : PermissionProbes.sufficient(required)) {
            assertThat(summaryWith(rules))
                    .contains("Failed to register service Billing on " + node, "Billing is degraded");
        }
        for (String rules : PermissionProbes.insufficient(required).values()) {
            assertThat(summaryWith(rules)).doesNotContain("Billing", gossipedId, "registration");
        }
    }

    @Test
    void listsNodeOfHaproxyOnlyToTokenThatCanReadIt() {
        String report = """
                {"node": "node2", "reportedAt": "%s", "stopped": true, "serving": true}
                """.formatted(Instant.now().minusSeconds(600));
        TestServer admin = test.as(PermissionProbes.ALL);
        String session = admin.createSession(new Session("", "", "node2", 0, "release", "", List.of(), null, 0, 0));
        byte[] value = report.getBytes(StandardCharsets.UTF_8);
        admin.kv(new KvWrite(KvWrite.Verb.LOCK, "registry-haproxy/node2/data", value, 0, 0, session));

        String listed = "\"Nodes\":[\"node2\"]";
        assertThat(summary("")).contains(listed);
        assertThat(summary("node \"node2\" { policy = \"deny\" }")).doesNotContain(listed);
    }

    private String summaryWith(String rules) {
        return test.text(HealthSummaryEndpoint.SUMMARY.name(), "", "token=" + rules);
    }
}
