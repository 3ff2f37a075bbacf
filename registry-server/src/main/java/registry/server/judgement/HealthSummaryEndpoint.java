package registry.server.judgement;

import java.time.Duration;
import java.time.Instant;
import java.time.InstantSource;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.SortedMap;
import java.util.SortedSet;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.concurrent.locks.LockSupport;
import java.util.function.Supplier;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import org.slf4j.event.Level;
import registry.api.Judgement;
import registry.api.Judgement.Finding;
import registry.api.os.LruMap;
import registry.server.acl.Authorizer;
import registry.server.acl.Rules;
import registry.server.judgement.Judge.Absence;
import registry.server.judgement.Judge.Absent;
import registry.server.judgement.Judge.Servers;
import registry.server.leader.ClusterMembers;
import registry.server.leader.Members;
import registry.server.operator.Autopilot;
import registry.server.operator.ServersHealth.ServerHealth;
import registry.server.raft.Consensus;
import registry.server.rpc.ReadPlan;
import registry.server.rpc.ServerRequest;
import registry.server.rpc.ServerRoute;
import registry.server.state.State;
import registry.server.state.StateStore;

/**
 * Judges the cluster for whoever asks. One thread looks each second: it remembers since when a
 * server is silent, and logs on the leader what has changed, on a server without a leader each
 * minute why.
 */
public final class HealthSummaryEndpoint implements AutoCloseable {
    public static final List<ServerRoute<HealthSummaryEndpoint>> ROUTES =
            List.of(ServerRoute.read(ServerRequest.HEALTH_SUMMARY, HealthSummaryEndpoint::summary));

    private static final Logger log = LoggerFactory.getLogger(HealthSummaryEndpoint.class);
    private static final Duration LOOK = Duration.ofSeconds(1);

    /** How long an election may take before the log mentions it, and then between two lines. */
    private static final Duration ELECTION = Duration.ofSeconds(5);

    private static final Duration REPEAT = Duration.ofMinutes(1);

    /** How old a judgement of the same state may be. */
    private static final Duration SHARED = Duration.ofMillis(500);

    /** A server may be late for a moment, and gossip has failed one that is gone by then. */
    private static final Duration SETTLED = Duration.ofSeconds(12);

    private final StateStore store;
    private final Consensus consensus;
    private final Members members;
    private final Autopilot autopilot;
    private final Supplier<List<Finding>> others;
    private final InstantSource clock;
    private final Thread thread = Thread.ofVirtual().name("judgement").unstarted(this::watch);

    /** Voters that gossip does not find alive. Written by {@link #thread}. */
    private volatile SortedMap<String, Absent> missing = new TreeMap<>();

    /**
     * When this server's first judgement as the present leader was; null while it does not lead.
     */
    private volatile @Nullable Instant ledSince;

    /** Since when there is what has no time of its own, by {@link #key}. */
    private volatile Map<String, @Nullable Instant> begun = Map.of();

    /** The last judgements: many pages ask at the same moment. Guarded by itself. */
    private final Map<Asked, Made> made = new LruMap<>(16);

    private record Asked(Rules rules, String wanted) {}

    private record Made(long index, Instant time, Judgement judgement) {}

    /**
     * @param others what the rest of this server has found
     */
    public HealthSummaryEndpoint(
            StateStore store,
            Consensus consensus,
            Members members,
            Autopilot autopilot,
            Supplier<List<Finding>> others,
            InstantSource clock) {
        this.others = others;
        this.store = store;
        this.consensus = consensus;
        this.members = members;
        this.autopilot = autopilot;
        this.clock = clock;
    }

    public void start() {
        thread.start();
    }

    /** {@code /v1/health/summary}: of what the caller may see. */
    ReadPlan summary(ServerRequest request) {
        String wanted = request.first("service");
        return ReadPlan.now((state, caller) -> shared(state, caller, wanted));
    }

    private Judgement shared(State state, Authorizer caller, String wanted) {
        var asked = new Asked(caller.rules(), wanted);
        Made last;
        synchronized (made) {
            last = made.get(asked);
        }
        Instant now = clock.instant();
        if (last == null
                || last.index() < state.index()
                || last.time().isBefore(now.minus(SHARED))) {
            // Computed outside the lock, so that one client cannot make others wait.
            last = new Made(state.index(), now, judge(state, caller, wanted));
            synchronized (made) {
                made.put(asked, last);
            }
        }
        return last.judgement();
    }

    private Judgement judge(State state, Authorizer caller, String wanted) {
        Instant now = clock.instant();
        List<Members.Peer> all = members.all();
        Set<String> cutOff =
                all.stream()
                        .filter(member -> member.state() == Members.State.FAILED)
                        .filter(member -> !member.facts().containsKey(Members.ENDED))
                        .map(Members.Peer::name)
                        .collect(Collectors.toSet());
        List<Finding> found = new ArrayList<>(others.get());
        var cluster = new ClusterMembers(consensus);
        found.addAll(
                MemberFindings.of(
                        all.stream().filter(member -> !cluster.isForeign(member)).toList(),
                        caller,
                        now));
        found.addAll(ClusterFindings.of(cluster.foreign(all), caller));
        Judgement judgement = new Judge(state, servers(), cutOff, now, wanted).judgement(found);
        Map<String, @Nullable Instant> times = begun;
        judgement.problems().replaceAll(each -> each.since(times.get(key(each))));
        return judgement;
    }

    private static String key(Finding finding) {
        String about = finding.name().isEmpty() ? finding.message() : finding.name();
        return finding.kind() + " " + about + " " + finding.state();
    }

    /**
     * @param now null for a new leader, which does not know since when there is what it finds
     */
    private void noteBegun(Judgement judgement, @Nullable Instant now) {
        var times = new HashMap<String, @Nullable Instant>();
        for (Finding each : judgement.problems()) {
            times.put(key(each), begun.getOrDefault(key(each), now));
        }
        begun = times;
    }

    /** The leader knows how the others are; another server only who lives. */
    private Servers servers() {
        boolean leads = consensus.isReadyLeader();
        var silent = new TreeMap<>(leads ? new TreeMap<>() : missing);
        SortedSet<String> closed = closed();
        int count = (int) consensus.peers().stream().filter(Consensus.Peer::voter).count();
        if (leads) {
            Instant settled = clock.instant().minus(SETTLED);
            Instant first = ledSince;
            boolean isSettled = first != null && first.isBefore(settled);
            for (ServerHealth server : autopilot.health().servers()) {
                Instant since = Instant.parse(server.stableSince());
                Absent absent = missing.get(server.name());
                if (absent == null && isSettled && since.isBefore(settled)) {
                    boolean isClosed = closed.contains(server.address());
                    absent = new Absent(isClosed ? Absence.CLOSED : Absence.OUT_OF_STEP, since);
                }
                if (absent != null && server.voter() && !server.healthy()) {
                    silent.put(server.name(), absent);
                }
            }
        }
        boolean answers =
                !consensus.leaderId().isEmpty() && !closed.contains(consensus.leaderAddress());
        return new Servers(leads || answers, count, silent, closed);
    }

    /** The addresses of living voters to which this server has no connection. */
    private SortedSet<String> closed() {
        Set<String> unreached = consensus.unreached();
        return consensus.peers().stream()
                .filter(peer -> !missing.containsKey(peer.node()))
                .map(Consensus.Peer::address)
                .filter(unreached::contains)
                .collect(Collectors.toCollection(TreeSet::new));
    }

    private void watch() {
        String logged = "";
        String before = "";
        Instant complained = clock.instant();
        long seen = -1;
        int quiet = 0;
        while (true) {
            LockSupport.parkNanos(LOOK.toNanos());
            if (Thread.currentThread().isInterrupted()) {
                return;
            }
            noteMissing();
            Instant now = clock.instant();
            State state = store.current();
            quiet = state.index() == seen ? quiet + 1 : 0;
            seen = state.index();
            // Without a new state only time can change something.
            if (consensus.isReadyLeader() && (quiet < 2 || quiet % 10 == 0)) {
                Judgement judgement = judge(state, Authorizer.ALLOW_ALL, "");
                noteBegun(judgement, ledSince == null ? null : now);
                ledSince = ledSince == null ? now : ledSince;
                // What lasts no longer than a moment is not worth a line.
                if (judgement.message().equals(before) && !judgement.message().equals(logged)) {
                    logged = judgement.message();
                    log.atLevel(
                                    judgement.state() == Judgement.State.HEALTHY
                                            ? Level.INFO
                                            : Level.WARN)
                            .log("health: {}", logged);
                }
                before = judgement.message();
            }
            ledSince = consensus.isReadyLeader() ? ledSince : null;
            if (!consensus.leaderId().isEmpty()) {
                complained = now.minus(REPEAT).plus(ELECTION);
            } else if (now.isAfter(complained.plus(REPEAT))) {
                complained = now;
                log.warn("{}", Wording.servers(servers()));
            }
        }
    }

    private void noteMissing() {
        Map<String, String> alive =
                members.all().stream()
                        .filter(member -> member.state() == Members.State.ALIVE)
                        .collect(
                                Collectors.toMap(
                                        Members.Peer::id, Members.Peer::name, (one, _) -> one));
        var now = new TreeMap<String, Absent>();
        for (Consensus.Peer peer : consensus.peers()) {
            if (peer.voter() && !alive.containsKey(peer.id())) {
                String name = peer.node().isEmpty() ? peer.address() : peer.node();
                Absent before = missing.get(name);
                boolean runs = alive.containsValue(name);
                Instant since = before == null ? clock.instant() : before.since();
                now.put(name, new Absent(runs ? Absence.WITHOUT_DATA : Absence.UNREACHABLE, since));
            }
        }
        missing = now;
    }

    @Override
    public void close() {
        thread.interrupt();
    }
}
