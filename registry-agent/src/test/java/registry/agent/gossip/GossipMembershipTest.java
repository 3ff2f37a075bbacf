package registry.agent.gossip;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;
import static registry.agent.gossip.TestNode.LOOPBACK;
import static registry.agent.gossip.TestNode.awaitAll;
import static registry.agent.gossip.TestNode.freePort;
import static registry.agent.gossip.TestNode.kill;
import static registry.agent.gossip.TestNode.node;
import static registry.agent.gossip.TestNode.start;
import static registry.agent.gossip.TestNode.statusOf;
import static registry.testsupport.Waits.WAIT_SECONDS;

import java.io.IOException;
import java.net.DatagramPacket;
import java.net.DatagramSocket;
import java.net.InetSocketAddress;
import java.net.ServerSocket;
import java.net.SocketTimeoutException;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.TreeMap;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.parallel.Execution;
import org.junit.jupiter.api.parallel.ExecutionMode;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import registry.agent.config.AgentConfig;
import registry.agent.config.TestConfigs;
import registry.agent.gossip.event.UserEvent;
import registry.agent.gossip.member.MemberRecord;
import registry.agent.gossip.protocol.Datagram;
import registry.agent.gossip.protocol.Datagram.Kind;
import registry.agent.gossip.protocol.GossipMessage;
import registry.agent.gossip.protocol.ProtocolEvent;
import registry.agent.gossip.transport.GossipConfig;
import registry.api.ApiException;
import registry.api.Member;
import registry.common.identity.MembershipView.State;

@Execution(ExecutionMode.CONCURRENT)
class GossipMembershipTest {
    @Test
    void singleNodeIsAliveWithItsTags() throws IOException {
        int port = freePort();
        try (var alone = start(node("n1", port))) {
            Member self = alone.self();
            assertThat(self.name()).isEqualTo("n1");
            assertThat(self.port()).isEqualTo(port);
            assertThat(self.status()).isEqualTo(Member.ALIVE);
            assertThat(self.tags()).containsEntry("role", "consul");
            assertThat(alone.members()).containsExactly(self);
        }
    }

    @Test
    void failsAfterRetryMaxWhenNoJoinAddressResponds() throws Exception {
        GossipConfig config = TestNode.config(node("n1", freePort(), freePort()));
        AgentConfig.Gossip options = TestConfigs.with(config.options(), "retryMax", 2);
        // Startup waits one second for other members. The join attempts must take longer than that,
        // so that the last attempt fails after startup has completed.
        options = TestConfigs.with(options, "retryInterval", Duration.ofSeconds(1));
        var reason = new CompletableFuture<String>();

        try (var alone = start(TestConfigs.with(config, "options", options))) {
            alone.onFatal(reason::complete);
            reason.get(WAIT_SECONDS, TimeUnit.SECONDS);
        } catch (IOException e) {
            // On a slow host, the last join attempt can fail before startup is complete. In that
            // case, start() throws the error instead of reporting it through onFatal.
            reason.complete(e.getMessage());
        }

        assertThat(reason.join()).startsWith("max join retry exhausted");
    }

    @Test
    void namesConfigOptionWhenPortIsInUse() throws IOException {
        try (var taken = new ServerSocket(0, 1, LOOPBACK)) {
            int port = taken.getLocalPort();
            assertThatThrownBy(() -> start(node("n1", port)))
                    .isInstanceOf(IOException.class)
                    .hasMessageContaining("ports.serf_lan: listen tcp 127.0.0.1:" + port)
                    .hasMessageContaining("in use");
        }
    }

    @Test
    void joinExplainsThatAddressIsNotGossipPort() throws IOException {
        try (var alone = start(node("n1", freePort()));
                var web = TestNode.webServer()) {
            assertThatThrownBy(() -> alone.join(List.of("127.0.0.1:" + web.getLocalPort())))
                    .hasMessageContaining("check that the address is a gossip port");
        }
    }

    @Test
    void reportsConsulErrorsForUnreachableAddressAndUnknownNode() throws IOException {
        int dead = freePort();
        try (var alone = start(node("n1", freePort()))) {
            assertThatThrownBy(() -> alone.join(List.of("127.0.0.1:" + dead)))
                    .isInstanceOf(ApiException.class)
                    .hasMessage("1 error occurred:\n\t* Failed to join 127.0.0.1: dial tcp 127.0.0.1:"
                            + dead
                            + ": connect: connection refused\n\n");
            assertThatThrownBy(() -> alone.forceLeave("nope", false))
                    .hasMessage("agent: No node found with name 'nope'");
        }
    }

    @Test
    void joinsSeedThatStartsLater() throws Exception {
        int port = freePort();
        try (var early = start(node("n2", freePort(), port));
                var late = start(node("n1", port))) {
            awaitAll(List.of(late, early), 2);
        }
    }

    @Test
    void memberRefutesFailureReportBeforeItIsMarkedFailed() throws Exception {
        int first = freePort();
        try (var n1 = start(node("n1", first));
                var n2 = start(node("n2", freePort(), first));
                var n3 = start(node("n3", freePort(), first))) {
            awaitAll(List.of(n1, n2, n3), 3);
            var seen = new CopyOnWriteArrayList<Integer>();
            n1.onChange(() -> seen.add(statusOf(n1, "n3")));
            long version = n3.localRecord().version();
            MemberRecord failureReport = n3.localRecord().withState(State.FAILED, System.currentTimeMillis());
            n2.protocol()
                    .sendMessage(
                            List.of(new InetSocketAddress(LOOPBACK, first)),
                            GossipMessage.withoutSender(List.of(failureReport)));
            // The failure report reaches n3, which refutes it with a new version of its record.
            await().until(() -> n1.table().find("n3").map(MemberRecord::version).orElse(0L) > version);
            assertThat(seen).doesNotContain(Member.FAILED);
        }
    }

    @Test
    void quickRestartIsNotSeenAsFailure() throws Exception {
        int first = freePort();
        int second = freePort();
        try (var n1 = start(node("n1", first));
                var n2 = start(node("n2", second, first))) {
            awaitAll(List.of(n1, n2), 2);
            var seen = new CopyOnWriteArrayList<Integer>();
            n1.onChange(() -> seen.add(statusOf(n1, "n2")));
            UUID before = n2.localRecord().process();
            kill(n2);
            try (var restarted = start(node("n2", second, first))) {
                await().untilAsserted(() -> {
                    assertThat(n1.table().findByProcess(before)).isEmpty();
                    assertThat(statusOf(restarted, "n1")).isEqualTo(Member.ALIVE);
                    assertThat(seen).isNotEmpty();
                });
                assertThat(seen).containsOnly(Member.ALIVE);
            }
        }
    }

    @ParameterizedTest
    @CsvSource({"N2,id-other", "other,id-n2"})
    void rejectsNodeWithNameOrIdOfLiveMember(String name, String id) throws IOException {
        int first = freePort();
        int second = freePort();
        try (var n1 = start(node("n1", first));
                var n2 = start(node("n2", second, first))) {
            awaitAll(List.of(n1, n2), 2);
            String conflict =
                    "node name or node ID is already in use by live member \"n2\" (node ID id-n2) at 127.0.0.1:"
                            + second;
            // Retry, because startup waits only one second for the member list. On a slow host,
            // startup can complete before the node learns of the conflict.
            await().untilAsserted(() -> {
                TestNode duplicate = node(name, freePort(), first).withId(id);
                try (var membership = TestNode.prepare(duplicate)) {
                    assertThatThrownBy(membership::open)
                            .isInstanceOf(IOException.class)
                            .hasMessageContaining(conflict)
                            .hasMessageContaining("deleting the node-id file has no effect");
                }
            });
            assertThat(statusOf(n1, "n2")).isEqualTo(Member.ALIVE);
            assertThat(n1.members()).hasSize(2);
        }
    }

    @Test
    void propagatesMetadataAndEventsAfterManualJoin() throws IOException {
        int first = freePort();
        try (var n1 = start(node("n1", first));
                var n2 = start(node("n2", freePort()))) {
            n1.publish(new TreeMap<>(Map.of("raft_id", "one")));
            assertThat(n2.join(List.of("127.0.0.1:" + first))).isEqualTo(1);
            awaitAll(List.of(n1, n2), 2);
            await().untilAsserted(() -> assertThat(n2.all())
                    .filteredOn(peer -> peer.name().equals("n1"))
                    .singleElement()
                    .returns("one", peer -> peer.metadata().get("raft_id")));
            n2.publish(new TreeMap<>(Map.of("raft_id", "two")));
            await().untilAsserted(() -> assertThat(n1.all())
                    .filteredOn(peer -> peer.name().equals("n2"))
                    .singleElement()
                    .returns("two", peer -> peer.metadata().get("raft_id")));
            assertThat(n1.members().getLast().tags()).doesNotContainKey("raft_id");

            n1.fire(new UserEvent("e1", "deploy", new byte[] {1}, "", "", "", 1, 0));
            await().untilAsserted(() -> assertThat(n2.events().all())
                    .singleElement()
                    .returns("deploy", UserEvent::name)
                    .returns(2L, UserEvent::lTime));
        }
    }

    /** A restarting agent receives the events for its previous process, which still counts as alive. */
    @Test
    void ignoresEventsUntilAgentHasStarted() throws Exception {
        try (var n1 = start(node("n1", freePort()));
                var n2 = TestNode.prepare(node("n2", freePort()))) {
            List<String> filtered = new CopyOnWriteArrayList<>();
            n2.events().setFilter(event -> filtered.add(event.id()));

            n2.protocol().accept(eventFrom(n1.localRecord(), "early"));
            n2.open();
            n2.announce();
            n2.protocol().accept(eventFrom(n1.localRecord(), "late"));

            await().until(() -> !n2.events().all().isEmpty() && filtered.contains("late"));
            assertThat(filtered).containsExactly("late");
            assertThat(n2.events().all()).extracting(UserEvent::id).containsExactly("late");
        }
    }

    private static ProtocolEvent eventFrom(MemberRecord sender, String id) {
        var event = new UserEvent(id, "deploy", null, "", "", "", 1, 0);
        return new ProtocolEvent.Message(
                sender.process(), GossipMessage.event(event).withOriginator(sender, 1));
    }

    @Test
    void signalCancelsStartupOnlyIfItWaitsForNameHolder() throws Exception {
        int port = freePort();
        try (var n1 = start(node("n1", port));
                var n2 = TestNode.prepare(node("n2", freePort(), port))) {
            n2.cancelStartupWaits();
            n2.open();
            n2.announce();
            awaitAll(List.of(n1, n2), 2);

            try (var duplicate = TestNode.prepare(node("n2", freePort(), port).withId("other"))) {
                duplicate.cancelStartupWaits();
                assertThatThrownBy(duplicate::open).hasMessage("gossip was stopped during startup");
            }
        }
    }

    /**
     * The agent can open the gossip port in the background during startup, so it may add listeners and publish its
     * gossip metadata before the port is open. This test forces that order.
     */
    @Test
    void keepsMetadataAndListenersAddedBeforeOpen() throws Exception {
        var changes = new AtomicInteger();
        try (var membership = TestNode.prepare(node("n1", freePort()))) {
            membership.onChange(changes::incrementAndGet);
            membership.publish(new TreeMap<>(Map.of("raft_id", "r1")));
            assertThat(membership.all()).isEmpty();
            assertThat(membership.self().name()).isEqualTo("n1");
            membership.openInBackground();
            membership.awaitOpened();
            await().untilAsserted(() -> {
                assertThat(membership.all())
                        .singleElement()
                        .satisfies(self -> assertThat(self.metadata()).containsEntry("raft_id", "r1"));
                assertThat(changes.get()).isPositive();
            });
        }
    }

    @Test
    void ignoresRandomDatagrams() throws Exception {
        int first = freePort();
        long seed = Long.getLong("registry.seed", 1);
        var random = new Random(seed);
        try (var n1 = start(node("n1", first));
                var n2 = start(node("n2", freePort(), first));
                var socket = new DatagramSocket(0, LOOPBACK)) {
            awaitAll(List.of(n1, n2), 2);
            for (int i = 0; i < 2_000; i++) {
                byte[] junk = new byte[random.nextInt(100)];
                random.nextBytes(junk);
                if (junk.length > 4 && random.nextBoolean()) {
                    ByteBuffer.wrap(junk).putInt(0x52474631 + random.nextInt(2));
                }
                socket.send(new DatagramPacket(junk, junk.length, LOOPBACK, first));
            }
            var requester = (InetSocketAddress) socket.getLocalSocketAddress();
            var id = (org.jgroups.util.UUID) n1.protocol().addr();
            var n1Process = new UUID(id.getMostSignificantBits(), id.getLeastSignificantBits());
            byte[] ping = new Datagram(Kind.PING, UUID.randomUUID(), n1Process, n1Process, requester).encode();
            var response = new DatagramPacket(new byte[100], 100);
            socket.setSoTimeout(100);
            await("the node still responds to pings, seed " + seed)
                    .ignoreException(SocketTimeoutException.class)
                    .until(() -> {
                        socket.send(new DatagramPacket(ping, ping.length, LOOPBACK, first));
                        socket.receive(response);
                        return true;
                    });
            assertThat(Datagram.decode(response.getData(), response.getLength()).kind())
                    .isEqualTo(Kind.ACK);
            awaitAll(List.of(n1, n2), 2);
        }
    }
}
