package registry.agent.gossip.protocol;

import static org.assertj.core.api.Assertions.assertThat;

import java.net.InetSocketAddress;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Random;
import java.util.function.Function;
import java.util.stream.IntStream;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;
import registry.agent.gossip.member.MemberRecord;
import registry.agent.gossip.member.MemberTable;
import registry.agent.gossip.member.TestRecords;
import registry.common.identity.FailureTimeouts;
import registry.common.identity.MembershipView.State;

/** Tests when a node sends join requests, and when it stops waiting for its cluster. */
class JoinerTest {
    private static final MemberRecord SELF = starting("n1", "10.0.0.1");
    private static final MemberRecord SERVER = starting("n2", "10.0.0.2");
    private static final Seed SEED = Seed.joinAddress(SERVER.socketAddress());

    private record Timed(long millis, ProtocolAction action) {}

    private final List<Timed> actions = new ArrayList<>();
    private ProtocolEvent.Seeds seeds = new ProtocolEvent.Seeds(List.of(SEED), false, false);

    /** The event that results from a join request, or null if the request remains pending. */
    private Function<GossipMessage, @Nullable ProtocolEvent> outcome = _ -> null;

    private MembershipProtocol protocol;
    private long now;

    private static MemberRecord starting(String name, String address) {
        return TestRecords.member(name, address, 8301).withState(State.STARTING, 0);
    }

    private void start(int retrySeconds, int retryMax) {
        var policy = new JoinPolicy(Duration.ofSeconds(retrySeconds), retryMax, false);
        var table = new MemberTable(60_000, 60_000);
        protocol = new MembershipProtocol(SELF, table, policy, FailureTimeouts.DEFAULT, new Random(1), 0);
        step(new ProtocolEvent.Tick(0));
    }

    private void step(@Nullable ProtocolEvent event) {
        if (event == null) {
            return;
        }
        for (ProtocolAction action : protocol.step(now, event)) {
            actions.add(new Timed(now, action));
            switch (action) {
                case ProtocolAction.FindSeeds _ -> step(seeds);
                case ProtocolAction.SendMessage send -> step(outcome.apply(send.message()));
                default -> {}
            }
        }
    }

    private void runUntil(long millis) {
        while (protocol.wakeAt() < millis) {
            now = Math.max(now, protocol.wakeAt());
            step(new ProtocolEvent.Tick(now));
        }
        now = millis;
    }

    private List<Long> timesOf(Class<? extends ProtocolAction> type) {
        return actions.stream()
                .filter(timed -> type.isInstance(timed.action()))
                .map(Timed::millis)
                .toList();
    }

    private List<Long> requestTimes() {
        return timesOf(ProtocolAction.SendMessage.class);
    }

    @ParameterizedTest
    @ValueSource(ints = {0, 1, 30})
    void backsOffWhileRequestIsPending(int retrySeconds) {
        start(retrySeconds, 0);
        runUntil(30_000);
        assertThat(requestTimes()).containsExactly(0L, 1_000L, 3_000L, 7_000L, 15_000L, 23_000L);
        assertThat(actions)
                .filteredOn(timed -> timed.action() instanceof ProtocolAction.SendMessage send
                        && send.message().wantsTable())
                .hasSize(1);
    }

    @ParameterizedTest
    @ValueSource(booleans = {true, false})
    void retriesAtRetryIntervalWhileConnectingFails(boolean isRefused) {
        outcome = _ -> new ProtocolEvent.ConnectFailed(SEED.address(), isRefused);
        start(1, 0);
        runUntil(60_000);
        assertThat(requestTimes()).hasSize(60);
    }

    @Test
    void retriesAtRetryIntervalWhileSeedRespondsButIsStarting() {
        var envelope = new GossipMessage.Envelope(List.of(SELF.id()), SEED.addressText());
        var response = GossipMessage.of(SERVER, 0, List.of()).withEnvelope(envelope);
        outcome = _ -> new ProtocolEvent.Message(SERVER.process(), response);
        start(1, 0);
        runUntil(60_000);
        assertThat(requestTimes()).hasSize(60);
    }

    @Test
    void repeatsPendingRequestAfterStartupAndOnOperatorRequest() {
        start(30, 0);
        runUntil(8_000);
        step(new ProtocolEvent.Started());
        runUntil(9_000);
        step(new ProtocolEvent.Join(List.of(SEED)));
        assertThat(requestTimes()).endsWith(7_000L, 8_000L, 9_000L);
    }

    @Test
    void contactsSeedsOneAtATimeWithSeparateBackoffs() {
        Seed other = Seed.joinAddress(starting("n3", "10.0.0.3").socketAddress());
        seeds = new ProtocolEvent.Seeds(List.of(SEED, other), false, false);
        start(30, 0);
        runUntil(4_000);
        assertThat(requestTimes()).containsExactly(0L, 300L, 1_000L, 1_300L, 3_000L, 3_300L);
    }

    private static List<InetSocketAddress> addresses(String host, int count) {
        return IntStream.rangeClosed(1, count)
                .mapToObj(port -> new InetSocketAddress(host, port))
                .toList();
    }

    private List<InetSocketAddress> contacted(boolean onlyForTable) {
        var contacted = new ArrayList<InetSocketAddress>();
        for (Timed timed : actions) {
            if (timed.action() instanceof ProtocolAction.SendMessage send
                    && (!onlyForTable || send.message().wantsTable())) {
                contacted.addAll(send.to());
            }
        }
        return contacted;
    }

    @ParameterizedTest
    @CsvSource({"3, 100", "19, 0", "100, 0", "100, 100", "1000, 3"})
    void triesEveryJoinAddressWithinThreeSeconds(int count, int rememberedCount) {
        List<InetSocketAddress> joinAddresses = addresses("10.0.1.1", count);
        List<InetSocketAddress> remembered = addresses("10.0.2.1", rememberedCount);
        var all = new ArrayList<Seed>();
        joinAddresses.forEach(address -> all.add(Seed.joinAddress(address)));
        remembered.forEach(address -> all.add(new Seed(address, "id")));
        seeds = new ProtocolEvent.Seeds(all, false, false);
        start(30, 0);
        runUntil(2_000);
        step(new ProtocolEvent.Started());
        runUntil(3_000);
        assertThat(contacted(false))
                .containsAll(joinAddresses)
                .filteredOn(remembered::contains)
                .hasSizeGreaterThanOrEqualTo(Math.min(10, rememberedCount));
    }

    /** Starts with 100 join addresses, and delivers a response from one of the first round. */
    private InetSocketAddress joinThroughOneOfHundred(MemberRecord responder) {
        var all = addresses("10.0.1.1", 100).stream().map(Seed::joinAddress).toList();
        seeds = new ProtocolEvent.Seeds(all, false, false);
        start(1, 0);
        runUntil(1);
        Seed seed = Seed.joinAddress(contacted(false).getLast());
        var envelope = new GossipMessage.Envelope(List.of(SELF.id()), seed.addressText());
        var response = GossipMessage.of(responder, 0, List.of()).withEnvelope(envelope);
        step(new ProtocolEvent.Message(responder.process(), response));
        return seed.address();
    }

    @Test
    void requestsTableOnlyFromFirstSeedOfRoundAndFromResponder() {
        InetSocketAddress responder = joinThroughOneOfHundred(SERVER);
        assertThat(contacted(true)).containsExactly(contacted(false).getFirst(), responder);
    }

    @ParameterizedTest
    @CsvSource({"true, 10", "false, 100"})
    void slowsDownAfterFirstSweepOnlyIfServerIsKnown(boolean isServer, int laterRequests) {
        joinThroughOneOfHundred(new MemberRecord(
                SERVER.id(),
                "n2",
                "10.0.0.2",
                8301,
                isServer,
                isServer ? 8300 : 0,
                SERVER.tags(),
                SERVER.metadata(),
                SERVER.process(),
                1,
                1,
                State.ALIVE,
                0));
        List<InetSocketAddress> all = addresses("10.0.1.1", 100);
        runUntil(3_000);
        assertThat(contacted(false)).containsAll(all);
        actions.clear();
        runUntil(6_000);
        assertThat(contacted(false)).filteredOn(all::contains).hasSize(laterRequests);
    }

    @Test
    void stopsContactingAddressThatIsNoLongerListed() {
        start(30, 0);
        runUntil(2_000);
        seeds = new ProtocolEvent.Seeds(List.of(), false, false);
        runUntil(60_000);
        assertThat(requestTimes()).isNotEmpty().allMatch(millis -> millis <= 3_000);
    }

    @Test
    void givesUpAfterRetryMax() {
        start(5, 2);
        runUntil(20_000);
        assertThat(timesOf(ProtocolAction.GiveUp.class).getFirst()).isBetween(10_000L, 11_000L);
    }

    @Test
    void retryMaxCountsFromEndOfFirstLookup() {
        seeds = new ProtocolEvent.Seeds(List.of(), false, true);
        start(5, 2);
        runUntil(20_000);
        seeds = new ProtocolEvent.Seeds(List.of(SEED), false, false);
        step(seeds);
        runUntil(40_000);
        assertThat(timesOf(ProtocolAction.GiveUp.class).getFirst()).isBetween(30_000L, 31_000L);
    }

    @Test
    void ownJoinAddressSatisfiesRetryMax() {
        seeds = new ProtocolEvent.Seeds(List.of(SEED), true, false);
        start(5, 2);
        runUntil(20_000);
        assertThat(timesOf(ProtocolAction.GiveUp.class)).isEmpty();
    }

    @ParameterizedTest
    @ValueSource(booleans = {true, false})
    void nameCheckWaitsOneSecondOnlyIfOthersMayExist(boolean expectsOthers) {
        start(30, 0);
        runUntil(50);
        step(new ProtocolEvent.CheckName(expectsOthers));
        runUntil(5_000);
        assertThat(timesOf(ProtocolAction.NameChecked.class)).containsExactly(expectsOthers ? 1_050L : 50L);
    }
}
