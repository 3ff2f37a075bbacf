package registry.server;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.nio.file.Path;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import registry.rpc.ServerRequest;
import registry.rpc.TokenContext;
import registry.server.config.AclConfig;
import registry.server.health.summary.HealthSummaryEndpoint;

/** Tests what the health summary reveals about services that a token cannot see in the catalog. */
class HealthSummaryAclTest {
    @AutoClose private TestServer test;

    /** The service {@code ledger} has left with node1, and {@code shop} has moved to node2. */
    @BeforeEach
    void removeNode(@TempDir Path directory) {
        test = new TestServer(directory, AclConfig.OFF, PermissionsTest::resolve);
        TokenContext.as(
                PermissionsTest.ALL,
                () -> {
                    register("node1", "ledger");
                    register("node1", "shop");
                    register("node2", "shop");
                    return test.deregister("{\"Node\": \"node1\"}");
                });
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
                ServerRequest.of(TestRoutes.named("PUT /v1/health/dismiss/"), id)
                        .withToken(PermissionsTest.ALL + denial));
    }

    private void register(String node, String service) {
        test.register(
                "{\"Node\": \"%s\", \"Address\": \"x\", \"Service\": {\"Service\": \"%s\"}}"
                        .formatted(node, service));
    }

    private String summary(String denial) {
        return test.text(
                HealthSummaryEndpoint.SUMMARY.name(), "", "token=" + PermissionsTest.ALL + denial);
    }
}
