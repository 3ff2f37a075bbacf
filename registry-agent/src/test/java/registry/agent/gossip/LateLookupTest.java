package registry.agent.gossip;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;
import static registry.agent.gossip.TestNode.awaitAll;
import static registry.agent.gossip.TestNode.freePort;
import static registry.agent.gossip.TestNode.node;
import static registry.agent.gossip.TestNode.start;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.api.parallel.Execution;
import org.junit.jupiter.api.parallel.ExecutionMode;
import registry.agent.autojoin.AutoJoinEntry;
import registry.agent.config.TestConfigs;
import registry.agent.gossip.seed.RetryJoin;
import registry.agent.gossip.transport.GossipConfig;
import registry.api.json.Json;

/** Tests the startup of a node whose cloud auto-join entry is slow. The tests use real sockets. */
@Execution(ExecutionMode.CONCURRENT)
@Tag("verify")
class LateLookupTest {
    @TempDir
    private Path directory;

    private GossipConfig withLookup(TestNode node, String script) throws IOException {
        var entry = AutoJoinEntry.parse("exec=sh " + Files.writeString(directory.resolve("list"), script));
        return withOption(TestNode.config(node), "autoJoin", List.of(entry));
    }

    private static GossipConfig withOption(GossipConfig config, String name, Object value) {
        return TestConfigs.with(config, "options", TestConfigs.with(config.options(), name, value));
    }

    @Test
    void nodeWithDuplicateNameDoesNotStart() throws Exception {
        int port = freePort();
        TestNode copy = node("n1", freePort()).withId("another-id");
        try (var _ = start(node("n1", port));
                var duplicate =
                        new GossipMembership(withLookup(copy, "sleep 4; echo 127.0.0.1:" + port), (_, _) -> {})) {
            assertThatThrownBy(duplicate::open).hasMessageContaining("127.0.0.1:" + port);
        }
    }

    @Test
    void newNodeStartsWhenLookupHasFailed() throws Exception {
        try (var n1 = start(withLookup(node("n1", freePort()), "sleep 4; exit 1"))) {
            assertThat(n1.isFirstLookupPending()).isFalse();
        }
    }

    @Test
    void nodeThatMeetsMemberStartsDuringLookup() throws Exception {
        int port = freePort();
        try (var n1 = start(node("n1", port));
                var n2 = start(withLookup(node("n2", freePort(), port), "sleep 600"))) {
            assertThat(n2.isFirstLookupPending()).isTrue();
            awaitAll(List.of(n1, n2), 2);
        }
    }

    private TestNode rememberingStoppedMember() throws IOException {
        var saved = new RetryJoin.MemberFile(1, Map.of("127.0.0.1:" + freePort(), "id-n2"), List.of(), List.of());
        return node("n1", freePort()).withMemberFile(Files.write(directory.resolve("members.json"), Json.write(saved)));
    }

    @Test
    void nodeThatRemembersMemberStartsDuringLookup() throws Exception {
        try (var n1 = start(withLookup(rememberingStoppedMember(), "sleep 600"))) {
            assertThat(n1.isFirstLookupPending()).isTrue();
        }
    }

    @Test
    void retryMaxExpiresOnlyAfterLookupHasFailed() throws Exception {
        GossipConfig config = withLookup(rememberingStoppedMember(), "sleep 6; exit 1");
        config = withOption(config, "retryInterval", Duration.ofSeconds(2));
        try (var n1 = new GossipMembership(withOption(config, "retryMax", 1), (_, _) -> {})) {
            var wasPending = new CompletableFuture<Boolean>();
            n1.onFatal(_ -> wasPending.complete(n1.isFirstLookupPending()));
            n1.openInBackground();
            await().until(wasPending::isDone);
            assertThat(wasPending).isCompletedWithValue(false);
        }
    }
}
