package registry.server.autopilot;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.SortedMap;
import java.util.TreeMap;
import org.jspecify.annotations.Nullable;
import registry.api.AutopilotConfig;
import registry.api.Node;
import registry.api.json.Json;
import registry.common.identity.MembershipView;
import registry.common.task.Clock;
import registry.server.autopilot.AutopilotHealth.ServerHealth;
import registry.server.catalog.CatalogTable;
import registry.server.raft.Consensus;
import registry.server.raft.Consensus.FollowerProgress;
import registry.server.raft.ReplicatedLog;
import registry.server.state.StateStore;

/**
 * The leader task that evaluates the Autopilot health of each server and passes the current Autopilot configuration to
 * {@link Consensus}. This class is thread-safe and does no I/O while holding its lock.
 */
public final class AutopilotHealthMonitor {
    private static final Duration CHECK_INTERVAL = Duration.ofSeconds(2);

    /** The {@code LastContact} value that is reported for a server that has not responded to this leader. */
    private static final Duration UNKNOWN_CONTACT = Duration.ofNanos(-1);

    private final StateStore store;
    private final Consensus consensus;
    private final MembershipView members;
    private final AutopilotConfig initial;
    private final Clock clock;

    @GuardedBy("this")
    private final Map<String, Health> healthByRaftId = new HashMap<>();

    private record Health(boolean healthy, Instant since) {}

    /**
     * Creates a monitor.
     *
     * @param initial the configuration to use until one is written through the API
     * @param clock the source of the reported {@code StableSince} timestamps
     */
    public AutopilotHealthMonitor(
            StateStore store, Consensus consensus, MembershipView members, AutopilotConfig initial, Clock clock) {
        this.store = store;
        this.consensus = consensus;
        this.members = members;
        this.initial = initial;
        this.clock = clock;
    }

    /** Returns the current Autopilot configuration. Its indexes are 0 if it has never been written. */
    public AutopilotConfig config() {
        AutopilotConfig written = AutopilotTable.config(store.current());
        return written == null ? initial : written;
    }

    public Duration run(long term) {
        consensus.configure(config());
        evaluate();
        return CHECK_INTERVAL;
    }

    /** Returns the current health, and records the time of each server's change for {@code StableSince}. */
    public AutopilotHealth evaluate() {
        AutopilotConfig config = config();
        List<FollowerProgress> progress = new ArrayList<>(consensus.progress());
        progress.sort(Comparator.comparing(follower -> follower.peer().id()));
        FollowerProgress leader = progress.stream()
                .filter(follower -> follower.peer().leader())
                .findFirst()
                .orElse(null);
        List<ServerHealth> servers = progress.stream()
                .map(follower -> evaluateServer(follower, leader, config))
                .toList();
        List<ServerHealth> voters = servers.stream().filter(ServerHealth::voter).toList();
        long healthyVoters = voters.stream().filter(ServerHealth::healthy).count();
        int failureTolerance = (int) healthyVoters - (voters.size() / 2 + 1);
        boolean healthy = leader != null && servers.stream().allMatch(ServerHealth::healthy);
        return new AutopilotHealth(healthy, Math.max(0, failureTolerance), servers);
    }

    private ServerHealth evaluateServer(
            FollowerProgress follower, @Nullable FollowerProgress leader, AutopilotConfig config) {
        Consensus.Peer peer = follower.peer();
        MembershipView.Peer member = members.member(peer.id(), peer.node());
        String status = member == null ? "none" : member.state().name().toLowerCase(Locale.ROOT);
        boolean healthy = leader != null
                && member != null
                && member.state() == MembershipView.State.ALIVE
                && !member.metadata().containsKey(MembershipView.DISK_STALLED)
                && (peer.leader()
                        || (follower.responsive()
                                && follower.lastContactMillis()
                                        <= config.lastContactThreshold().toMillis()
                                && isCaughtUp(follower, leader, config)));
        return new ServerHealth(
                peer.id(),
                peer.node(),
                peer.address(),
                status,
                version(member),
                peer.leader(),
                peer.voter(),
                follower.lastContactMillis() == ReplicatedLog.NEVER
                        ? UNKNOWN_CONTACT
                        : Duration.ofMillis(follower.lastContactMillis()),
                follower.lastTerm(),
                follower.lastIndex(),
                healthy,
                updateStableSince(follower.raftId(), healthy),
                meta(peer.node()));
    }

    private static boolean isCaughtUp(FollowerProgress follower, FollowerProgress leader, AutopilotConfig config) {
        long trailing = Math.max(0, leader.lastIndex() - follower.lastIndex());
        return Long.compareUnsigned(trailing, config.maxTrailingLogs()) <= 0;
    }

    private synchronized Instant updateStableSince(String raftId, boolean healthy) {
        Health previous = healthByRaftId.get(raftId);
        if (previous != null && previous.healthy() == healthy) {
            return previous.since();
        }
        Instant now = previous == null && !healthy ? Json.ZERO_TIME : clock.now();
        healthByRaftId.put(raftId, new Health(healthy, now));
        return now;
    }

    private static String version(MembershipView.@Nullable Peer member) {
        String build = member == null ? "" : member.tags().getOrDefault("build", "");
        int colon = build.indexOf(':');
        return colon < 0 ? build : build.substring(0, colon);
    }

    private SortedMap<String, String> meta(String node) {
        Node row = CatalogTable.node(store.current(), node);
        SortedMap<String, String> meta = row == null ? null : row.meta();
        return meta == null ? new TreeMap<>() : meta;
    }
}
