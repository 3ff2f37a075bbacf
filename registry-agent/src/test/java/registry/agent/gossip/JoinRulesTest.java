package registry.agent.gossip;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;
import static registry.agent.gossip.TestNode.LOOPBACK;
import static registry.agent.gossip.TestNode.awaitAll;
import static registry.agent.gossip.TestNode.awaitPortReleased;
import static registry.agent.gossip.TestNode.awaitStatus;
import static registry.agent.gossip.TestNode.config;
import static registry.agent.gossip.TestNode.freePort;
import static registry.agent.gossip.TestNode.kill;
import static registry.agent.gossip.TestNode.node;
import static registry.agent.gossip.TestNode.prepare;
import static registry.agent.gossip.TestNode.start;
import static registry.agent.gossip.TestNode.statusOf;

import java.net.InetAddress;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Set;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.api.parallel.Execution;
import org.junit.jupiter.api.parallel.ExecutionMode;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import registry.agent.gossip.member.MemberRecord;
import registry.agent.gossip.member.TestRecords;
import registry.agent.gossip.seed.RetryJoin;
import registry.api.Member;
import registry.api.json.Json;
import registry.common.identity.MembershipView.State;

/** Tests which nodes are admitted to a gossip cluster. The tests use real sockets. */
@Execution(ExecutionMode.CONCURRENT)
@Tag("verify")
class JoinRulesTest {
    /**
     * A period that is long enough for several attempts to reconnect to a failed member, or to a member whose address
     * was saved on disk.
     */
    private static final Duration SEVERAL_RECONNECTS = Duration.ofSeconds(4);

    private static final Duration TIMEOUT = Duration.ofSeconds(60);

    @TempDir
    private Path directory;

    @Test
    void joinToAnotherDatacenterFailsOnBothSides() throws Exception {
        int port = freePort();
        try (var production = start(node("n1", port));
                var test = start(config(node("n2", freePort(), port), "test", LOOPBACK))) {
            assertThatThrownBy(() -> test.join(List.of("127.0.0.1:" + port)))
                    .hasMessageContaining("Member 'n1' part of wrong datacenter 'dc1'");
            assertThat(production.members()).hasSize(1);
            assertThat(test.members()).hasSize(1);
            assertThat(test.joinAddresses()).as("the configured address").containsExactly("127.0.0.1:" + port);
        }
    }

    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void onlySuccessfulJoinIsRemembered(boolean inOneRequest) throws Exception {
        int local = freePort();
        int foreign = freePort();
        Path memory = directory.resolve("members.json");
        try (var n1 = start(node("n1", freePort()).withMemberFile(memory));
                var _ = start(node("n2", local));
                var _ = start(config(node("n3", foreign), "dc2", LOOPBACK))) {
            if (inOneRequest) {
                assertThat(n1.join(List.of("127.0.0.1:" + local, "127.0.0.1:" + foreign)))
                        .isOne();
            } else {
                n1.join(List.of("127.0.0.1:" + local));
                assertThatThrownBy(() -> n1.join(List.of("127.0.0.1:" + foreign)))
                        .hasMessageContaining("wrong datacenter");
            }

            assertThat(n1.joinAddresses()).containsExactly("127.0.0.1:" + local);
            assertThat(Json.read(Files.readAllBytes(memory), RetryJoin.MemberFile.class)
                            .joined())
                    .containsExactly("127.0.0.1:" + local);
        }
    }

    @Test
    void anotherNodeAtTheAddressOfFailedMemberIsNotJoined() throws Exception {
        int first = freePort();
        int reused = freePort();
        try (var n1 = start(node("n1", first));
                var n2 = start(node("n2", reused, first))) {
            awaitAll(List.of(n1, n2), 2);
            kill(n2);
            try (var unrelated = start(node("n2", reused).withId("another-id"))) {
                awaitStatus(n1, "n2", Member.FAILED);
                await().during(SEVERAL_RECONNECTS)
                        .atMost(TIMEOUT)
                        .until(() -> statusOf(n1, "n2") == Member.FAILED
                                && unrelated.members().size() == 1);
            }
        }
    }

    @Test
    void anotherNodeAtRememberedAddressIsNotJoined() throws Exception {
        int reused = freePort();
        Path memory = directory.resolve("members.json");
        Files.write(
                memory,
                Json.write(new RetryJoin.MemberFile(1, Map.of("127.0.0.1:" + reused, "id-n2"), List.of(), List.of())));
        try (var unrelated = start(node("n3", reused));
                var n1 = start(node("n1", freePort()).withMemberFile(memory))) {
            await().during(SEVERAL_RECONNECTS)
                    .atMost(TIMEOUT)
                    .until(() -> n1.members().size() == 1 && unrelated.members().size() == 1);
        }
    }

    @Test
    void anotherNodeAtJoinAddressIsJoined() throws Exception {
        int port = freePort();
        try (var old = start(node("old", port));
                var n1 = start(node("n1", freePort(), port))) {
            awaitAll(List.of(old, n1), 2);
            kill(old);
            try (var replacement = start(node("new", port))) {
                await().until(() -> statusOf(replacement, "n1") == Member.ALIVE);
                await().until(() -> n1.joinTargets().equals(Set.of("id-new")));
            }
        }
    }

    @Test
    void processesThatNeverCompleteStartupDoNotKeepTheirNodeAlive() throws Exception {
        int first = freePort();
        TestNode looping = node("n2", freePort(), first);
        try (var n1 = start(node("n1", first));
                var n2 = start(looping)) {
            awaitAll(List.of(n1, n2), 2);
            kill(n2);
            await().pollInterval(Duration.ofSeconds(1)).until(() -> {
                awaitPortReleased(looping.port());
                try (var starting = prepare(looping)) {
                    starting.open();
                    awaitStatus(starting, "n1", Member.ALIVE);
                    return statusOf(n1, "n2") == Member.FAILED;
                }
            });
        }
    }

    @Test
    void wildcardBindAddressAcceptsJoinOnEveryAddress() throws Exception {
        int port = freePort();
        try (var n1 = start(config(node("n1", port), "dc1", InetAddress.ofLiteral("0.0.0.0")));
                var n2 = start(node("n2", freePort()))) {
            assertThat(n2.join(List.of("127.0.0.5:" + port))).isOne();
            awaitAll(List.of(n1, n2), 2);
            await().untilAsserted(() -> assertThat(n2.joinTargets()).containsExactly("id-n1"));
        }
    }

    @Test
    void newcomerLearnsTableWithThousandsOfDepartedMembers() throws Exception {
        int port = freePort();
        try (var n1 = start(node("n1", port))) {
            for (int i = 0; i < 3_000; i++) {
                MemberRecord departed = TestRecords.member("runner-" + i, "127.0.0.1", 1);
                departed.tags().putAll(Map.of("dc", "dc1", "padding", "x".repeat(300)));
                long now = System.currentTimeMillis();
                n1.table().merge(departed.withState(State.LEFT, now), now);
            }
            try (var n2 = start(node("n2", freePort(), port))) {
                await().until(() -> n2.members().size() == 3_002);
            }
        }
    }
}
