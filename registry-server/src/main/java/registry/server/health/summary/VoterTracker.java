package registry.server.health.summary;

import java.time.Duration;
import java.time.Instant;
import java.util.HashMap;
import java.util.Map;
import java.util.Set;
import java.util.SortedSet;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.concurrent.atomic.AtomicReference;
import java.util.stream.Collectors;
import registry.common.identity.FailureTimeouts;
import registry.common.identity.MembershipView;
import registry.common.task.Clock;
import registry.server.autopilot.AutopilotHealth.ServerHealth;
import registry.server.autopilot.AutopilotHealthMonitor;
import registry.server.health.summary.Servers.Absence;
import registry.server.health.summary.Servers.Absent;
import registry.server.raft.Consensus;

/** Tracks which Raft voters are unavailable, and since when. Thread-safe. */
final class VoterTracker {
    /**
     * How long a live server must be unhealthy before the summary reports it. This grace period hides short delays, and
     * by default gives gossip time to detect a server that has actually failed. It does not grow with the tolerated
     * pause, because a paused voter is missing from the quorum.
     */
    private static final Duration UNHEALTHY_GRACE_PERIOD = Duration.ofSeconds(12);

    private final Consensus consensus;
    private final MembershipView members;
    private final String selfId;
    private final AutopilotHealthMonitor autopilot;
    private final FailureTimeouts timeouts;
    private final Clock clock;

    /** The voters that gossip did not list as alive when it was last checked, by name. */
    private final AtomicReference<Map<String, Absent>> lastMissingVoters = new AtomicReference<>(Map.of());

    /** When this leader first saw each unhealthy server, in {@link Clock#nanos}, by node ID. */
    private volatile Map<String, Long> unhealthySince = Map.of();

    VoterTracker(
            Consensus consensus,
            MembershipView members,
            String selfId,
            AutopilotHealthMonitor autopilot,
            FailureTimeouts timeouts,
            Clock clock) {
        this.consensus = consensus;
        this.members = members;
        this.selfId = selfId;
        this.autopilot = autopilot;
        this.timeouts = timeouts;
        this.clock = clock;
    }

    /** Records the start of new failures. Call this about once a second. */
    void poll() {
        lastMissingVoters.updateAndGet(this::findMissingVoters);
        Map<String, Long> current = new HashMap<>();
        if (consensus.isReadyLeader()) {
            for (ServerHealth server : autopilot.evaluate().servers()) {
                if (!server.healthy()) {
                    current.put(server.id(), unhealthySince.getOrDefault(server.id(), clock.nanos()));
                }
            }
        }
        unhealthySince = current;
    }

    /**
     * Returns the status of the voters, and records when each was first found missing. The leader combines gossip with
     * Autopilot's health data; other servers have only gossip.
     */
    Servers servers() {
        // Find the missing voters now, because the background task's result can be a second old.
        // Operators who replace servers one at a time rely on the reported failure tolerance.
        Map<String, Absent> missingVoters = lastMissingVoters.updateAndGet(this::findMissingVoters);
        boolean isLeader = consensus.isReadyLeader();
        var unavailable = new TreeMap<String, Absent>(isLeader ? Map.of() : missingVoters);
        SortedSet<String> disconnected = disconnected(missingVoters.keySet());
        int voters =
                (int) consensus.peers().stream().filter(Consensus.Peer::voter).count();
        if (isLeader) {
            long now = clock.nanos();
            for (ServerHealth server : autopilot.evaluate().servers()) {
                Instant since = server.stableSince();
                String name = displayName(server.name(), server.address(), server.id());
                Absent failure = missingVoters.get(name);
                long unhealthyNanos = now - unhealthySince.getOrDefault(server.id(), now);
                if (failure == null && unhealthyNanos >= UNHEALTHY_GRACE_PERIOD.toNanos()) {
                    boolean isDisconnected = disconnected.contains(server.address());
                    failure = new Absent(isDisconnected ? Absence.DISCONNECTED : Absence.UNHEALTHY, since);
                }
                if (failure != null && server.voter() && !server.healthy()) {
                    unavailable.put(name, failure);
                }
            }
        }
        boolean leaderReachable = consensus.leaderId().isPresent()
                && consensus
                        .leaderAddress()
                        .filter(leader -> disconnected.contains(leader))
                        .isEmpty();
        return new Servers(isLeader || leaderReachable, voters, unavailable, disconnected);
    }

    /** Returns the addresses of the live voters to which this server has no connection. */
    private SortedSet<String> disconnected(Set<String> missingVoters) {
        Set<String> unreached = consensus.unreachableVoters();
        return consensus.peers().stream()
                .filter(peer -> !missingVoters.contains(displayName(peer)))
                .map(Consensus.Peer::address)
                .filter(unreached::contains)
                .collect(Collectors.toCollection(TreeSet::new));
    }

    private Map<String, Absent> findMissingVoters(Map<String, Absent> previouslyMissing) {
        Map<String, String> alive = members.all().stream()
                .filter(member -> member.state() == MembershipView.State.ALIVE)
                .collect(Collectors.toMap(MembershipView.Peer::id, MembershipView.Peer::name, (one, _) -> one));
        var current = new TreeMap<String, Absent>();
        for (Consensus.Peer peer : consensus.peers()) {
            // Gossip lists this server as alive only after its agent has finished starting.
            if (peer.voter() && !alive.containsKey(peer.id()) && !peer.id().equals(selfId)) {
                String name = displayName(peer);
                Absent previous = previouslyMissing.get(name);
                boolean nameIsAlive = alive.containsValue(name);
                Instant since = previous == null ? clock.now().minus(timeouts.toleratedPause()) : previous.since();
                current.put(name, new Absent(nameIsAlive ? Absence.DATA_LOST : Absence.UNREACHABLE, since));
            }
        }
        return current;
    }

    private static String displayName(Consensus.Peer peer) {
        return displayName(peer.node(), peer.address(), peer.id());
    }

    /**
     * Returns a voter's node name, or else its address, or else its ID. The name and the address are empty if this
     * server has had no contact with the voter since it started.
     */
    private static String displayName(String node, String address, String id) {
        if (!node.isEmpty()) {
            return node;
        }
        return address.isEmpty() ? id : address;
    }
}
