package registry.consul;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import java.io.ByteArrayInputStream;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import org.awaitility.core.ConditionFactory;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import registry.api.KvWrite;
import registry.api.Session;
import registry.common.identity.MembershipView;
import registry.server.TestServer;

/**
 * Tests the grace period after an import: a node that had an agent is kept unchanged for ten minutes so that the agent
 * can rejoin.
 */
class AwaitedNodeTest {
    private static final String OLD_ID = "11111111-2222-3333-4444-555555555555";
    private static final String NEW_ID = "99999999-2222-3333-4444-555555555555";

    @TempDir
    private Path dir;

    private static ConditionFactory eventually() {
        return await();
    }

    /**
     * Creates a Consul snapshot with the agents n1 and n2, and returns the result of importing it. The node n2 has an
     * instance of the service web and a session that holds a lock.
     */
    private ConsulState.Imported importTwoAgents() throws Exception {
        Path file = dir.resolve("consul.snap");
        try (var old = new TestServer(dir.resolve("old"))) {
            old.members.put("n1", "10.0.0.1", 8300, MembershipView.State.ALIVE);
            old.members.put("n2", "10.0.0.2", 0, MembershipView.State.ALIVE, OLD_ID);
            eventually().until(() -> old.text("GET /v1/health/node/", "n2").contains("\"passing\""));
            old.register(
                    "{\"Node\":\"n2\",\"SkipNodeUpdate\":true,\"Address\":\"10.0.0.2\",\"Service\":{\"ID\":\"web\",\"Service\":\"web\"}}");
            String session = old.createSession(new Session("", "", "n2", 0, "", "", List.of("serfHealth"), null, 0, 0));
            old.kv(new KvWrite(KvWrite.Verb.LOCK, "lock", new byte[] {1}, 0, 0, session));
            ConsulExport.write(new ByteArrayInputStream(ConsulFiles.save(old)), file);
        }
        return ConsulFiles.convert(file);
    }

    /**
     * Advances the clock and waits until the leader has reconciled the members twice. To trigger the two
     * reconciliations, {@code newMember} first joins and then fails.
     */
    private static void advanceAndReconcile(TestServer test, Duration time, String newMember) {
        test.nanos.addAndGet(time.toNanos());
        test.members.put(newMember, "10.0.1.1", 0, MembershipView.State.ALIVE);
        eventually().until(() -> test.text("GET /v1/health/node/", newMember).contains("\"passing\""));
        test.members.put(newMember, "10.0.1.1", 0, MembershipView.State.FAILED);
        eventually().until(() -> test.text("GET /v1/health/node/", newMember).contains("\"critical\""));
    }

    private TestServer startRestoredServer() throws Exception {
        var test = new TestServer(dir.resolve("new"));
        test.members.put("n1", "10.0.0.1", 8300, MembershipView.State.ALIVE);
        eventually().until(() -> test.text("GET /v1/health/node/", "n1").contains("\"passing\""));
        ConsulFiles.restore(test, importTwoAgents());
        advanceAndReconcile(test, Duration.ZERO, "a");
        return test;
    }

    @Test
    void removesNodeAndReleasesLocksWhenAgentDoesNotRejoin() throws Exception {
        try (TestServer test = startRestoredServer()) {
            advanceAndReconcile(test, Duration.ofMinutes(9), "b");
            assertThat(test.text("GET /v1/health/node/", "n2")).contains("\"passing\"");
            assertThat(test.text("GET /v1/catalog/services", "")).contains("\"web\"");
            assertThat(test.text("GET /v1/kv/", "lock")).contains("\"Session\"");
            advanceAndReconcile(test, Duration.ofMinutes(2), "c");
            eventually().until(() -> test.text("GET /v1/catalog/node/", "n2").equals("null"));
            assertThat(test.text("GET /v1/catalog/services", "")).doesNotContain("\"web\"");
            assertThat(test.text("GET /v1/kv/", "lock")).doesNotContain("\"Session\"");
            assertThat(test.text("GET /v1/catalog/node/", "n1")).contains("10.0.0.1");
        }
    }

    @Test
    void keepsNodeWhenAgentRejoinsWithNewId() throws Exception {
        try (TestServer test = startRestoredServer()) {
            test.members.put("n2", "10.0.0.2", 0, MembershipView.State.ALIVE, NEW_ID);
            eventually().until(() -> test.text("GET /v1/catalog/node/", "n2").contains(NEW_ID));
            advanceAndReconcile(test, Duration.ofMinutes(11), "b");
            assertThat(test.text("GET /v1/health/node/", "n2")).contains("\"passing\"");
            assertThat(test.text("GET /v1/kv/", "lock")).contains("\"Session\"");
            // After it has rejoined, the node is treated like any other member.
            test.members.forget("n2");
            advanceAndReconcile(test, Duration.ZERO, "c");
            advanceAndReconcile(test, Duration.ofSeconds(61), "d");
            eventually().until(() -> test.text("GET /v1/health/node/", "n2").contains("\"critical\""));
        }
    }
}
