package registry.agent.gossip;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;
import static registry.agent.gossip.TestNode.awaitAll;
import static registry.agent.gossip.TestNode.awaitPortReleased;
import static registry.agent.gossip.TestNode.awaitStatus;
import static registry.agent.gossip.TestNode.freePort;
import static registry.agent.gossip.TestNode.kill;
import static registry.agent.gossip.TestNode.node;
import static registry.agent.gossip.TestNode.start;
import static registry.agent.gossip.TestNode.statusOf;

import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.api.parallel.Execution;
import org.junit.jupiter.api.parallel.ExecutionMode;
import registry.api.Member;

/** Tests the handling of failed and left members, and of members that are remembered across restarts. */
@Execution(ExecutionMode.CONCURRENT)
@Tag("verify")
class DepartedMembersTest {
    private static final Duration ONE_SECOND = Duration.ofSeconds(1);

    @TempDir
    private Path directory;

    @Test
    void reapsFailedMemberAfterReconnectTimeout() throws Exception {
        int first = freePort();
        try (var n1 = start(node("n1", first).withReconnectTimeout(ONE_SECOND));
                var n2 = start(node("n2", freePort(), first).withReconnectTimeout(ONE_SECOND));
                var n3 = start(node("n3", freePort(), first));
                var observer = start(node("n4", freePort(), first))) {
            awaitAll(List.of(n1, n2, n3, observer), 4);
            kill(n3);
            // Observe the failure on a node with a reconnect timeout of 72 hours. On n1 and n2, the
            // member may be reaped before a poll or an asynchronous listener reads its status.
            awaitStatus(observer, "n3", Member.FAILED);
            awaitAll(List.of(n1, n2), 3);
            assertThat(statusOf(observer, "n3")).isEqualTo(Member.FAILED);
        }
    }

    @Test
    void prunedMemberIsRemovedEverywhereAndDoesNotReappear() throws Exception {
        int first = freePort();
        try (var n1 = start(node("n1", first));
                var n2 = start(node("n2", freePort(), first));
                var n3 = start(node("n3", freePort(), first))) {
            awaitAll(List.of(n1, n2, n3), 3);
            n3.leave();
            n3.close();
            awaitStatus(n1, "n3", Member.LEFT);
            awaitStatus(n2, "n3", Member.LEFT);
            n2.forceLeave("n3", true);
            awaitAll(List.of(n1, n2), 2);
            n2.forceLeave("n1", true);
            try (var late = start(node("n4", freePort(), first))) {
                awaitAll(List.of(n1, n2, late), 3);
                assertThat(statusOf(n1, "n1"))
                        .as("force-leave has no effect on a live member")
                        .isEqualTo(Member.ALIVE);
            }
        }
    }

    @Test
    void nodeRejoinsAfterForceLeave() throws Exception {
        int first = freePort();
        int third = freePort();
        try (var n1 = start(node("n1", first));
                var n2 = start(node("n2", freePort(), first));
                var n3 = start(node("n3", third, first))) {
            awaitAll(List.of(n1, n2, n3), 3);
            kill(n3);
            awaitStatus(n1, "n3", Member.FAILED);
            n1.forceLeave("n3", false);
            awaitStatus(n2, "n3", Member.LEFT);
            try (var restarted = start(node("n3", third, first))) {
                awaitAll(List.of(n1, n2, restarted), 3);
            }
        }
    }

    /**
     * Restarts all agents together without join addresses. The agents can then find each other only through the member
     * addresses that they saved on disk.
     */
    @Test
    void rejoinsRememberedMembersAfterFullRestart() throws Exception {
        int first = freePort();
        int second = freePort();
        Path one = directory.resolve("n1/members.json");
        Path two = directory.resolve("n2/members.json");
        try (var n1 = start(node("n1", first).withMemberFile(one));
                var n2 = start(node("n2", second, first).withMemberFile(two))) {
            awaitAll(List.of(n1, n2), 2);
            await().untilAsserted(() -> {
                assertThat(one).content().contains("127.0.0.1:" + second);
                assertThat(two).content().contains("127.0.0.1:" + first);
            });
        }
        awaitPortReleased(first);
        awaitPortReleased(second);
        try (var n1 = start(node("n1", first).withMemberFile(one));
                var n2 = start(node("n2", second).withMemberFile(two))) {
            awaitAll(List.of(n1, n2), 2);
            n2.leave();
        }
        assertThat(two).content().as("a graceful leave clears the member file").doesNotContain("127.0.0.1");
    }
}
