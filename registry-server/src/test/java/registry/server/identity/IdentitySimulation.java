package registry.server.identity;

import static java.util.Objects.requireNonNull;

import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Random;
import java.util.Set;
import java.util.TreeSet;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;
import registry.api.AutopilotConfig;
import registry.common.identity.ClusterNotes;
import registry.common.identity.ClusterSelector;
import registry.common.identity.ClusterSelector.Selection;
import registry.common.identity.FailureTimeouts;
import registry.common.identity.MembershipView;
import registry.common.identity.Recovery;
import registry.common.identity.ServerStatus;
import registry.common.identity.ServerStatus.Phase;
import registry.rpc.ServerStatusPoller;
import registry.server.identity.SimulatedHost.Disk;
import registry.server.identity.SimulatedHost.Process;
import registry.server.identity.SimulatedRaft.Entry;

/**
 * A simulation that runs the real {@link ClusterRules} and {@link ClusterSelector} over models of Raft and gossip, in
 * virtual time. It replaces {@link ClusterDriver} and the agent's {@code ClusterBinding}, and checks the safety
 * properties at every action.
 */
final class IdentitySimulation {
    /** A bug that the simulation can introduce, to show that its checks detect it. */
    enum Bug {
        NONE,
        /** A cloned server keeps the original's Raft ID. */
        IGNORES_CHANGED_NODE_ID,
        /** A server with a leader obeys a claim. */
        OBEYS_CLAIM_DESPITE_LEADER,
        /** A returning server votes before it has contacted its join addresses. */
        VOTES_IMMEDIATELY,
        /** Several empty servers bootstrap as soon as they meet, even with cloud auto-join. */
        BOOTSTRAPS_DURING_LOOKUP,
        /** A client agent's stored cluster overrides its configuration. */
        IGNORES_CHANGED_JOIN_ADDRESSES
    }

    /** The host name that {@link #dns} resolves. */
    static final String DNS_NAME = "servers.test";

    private static final long SECOND = Duration.ofSeconds(1).toNanos();
    private static final int MAX_ACTIONS_PER_ROUND = 20;
    private static final ServerStatus.Resources RESOURCES =
            new ServerStatus.Resources(false, new ServerStatus.Heap(1, 0, 0), 1, ServerStatus.ACL_DISABLED);

    final Random random;
    final List<SimulatedHost> hosts = new ArrayList<>();
    final SimulatedRaft raft = new SimulatedRaft(this);
    final SimulatedGossip gossip = new SimulatedGossip(this);
    final RecordedSteps steps = new RecordedSteps(this);
    final List<String> trace = new ArrayList<>();

    /** The recoveries that the old cluster may ignore, determined without the rules under test. */
    final Set<Recovery> excused = new HashSet<>();

    final List<Recovery> recoveries = new ArrayList<>();

    /** When an operator last removed each live server, by Raft ID. */
    final Map<String, Long> removedNanos = new HashMap<>();

    List<String> dns = List.of();
    long now;

    /** Whether clients write to every leader. Without writes, a cluster stays provisional. */
    boolean hasWrites = true;

    /** Whether the agents obtain their join addresses through a {@link SimulatedLookup}. */
    boolean hasAutoJoin;

    boolean hasFailingLookups;

    private final Bug bug;
    private final long seed;
    private int ids;
    private boolean hasChanged;

    IdentitySimulation(long seed, Bug bug) {
        this.seed = seed;
        this.bug = bug;
        // Consecutive seeds of Random produce nearly the same first values.
        this.random = new Random(seed * 0x9E3779B97F4A7C15L);
    }

    String newId(String prefix) {
        return prefix + random.nextInt(10) + "-" + ++ids;
    }

    void log(String event) {
        trace.add(now / SECOND + "s " + event);
        hasChanged = true;
    }

    void check(boolean condition, String property) {
        if (!condition) {
            throw new AssertionError("%s (-Dregistry.seed=%d)\n%s\n%s"
                    .formatted(
                            property,
                            seed,
                            String.join("\n", trace),
                            String.join(
                                    "\n", hosts.stream().map(Object::toString).toList())));
        }
    }

    /** Returns the running host at an address, if {@code from} can reach it. */
    @Nullable
    SimulatedHost reach(SimulatedHost from, String address) {
        for (SimulatedHost host : hosts) {
            if (host.process != null && host.side == from.side && host.address.equals(address)) {
                return host;
            }
        }
        return null;
    }

    List<String> joinAddresses(SimulatedHost host) {
        return host.join.contains(DNS_NAME) ? dns : host.join;
    }

    /** Returns the join addresses that a running agent knows. */
    List<String> knownAddresses(SimulatedHost host) {
        SimulatedLookup lookup = requireNonNull(host.process).lookup;
        return lookup == null ? joinAddresses(host) : lookup.addresses();
    }

    private static boolean isFirstLookupPending(SimulatedHost host) {
        SimulatedLookup lookup = requireNonNull(host.process).lookup;
        return lookup != null && lookup.isFirstPending();
    }

    void start(SimulatedHost host) {
        steps.add(
                "start",
                host,
                host.isServer ? "server" : "client",
                host.name,
                host.nodeId,
                host.address,
                host.expect,
                host.join);
        Disk disk = host.disk;
        boolean hasSeeds =
                !disk.remembered.isEmpty() || host.join.stream().anyMatch(each -> !each.equals(host.address));
        var process = new Process(now, hasSeeds);
        host.process = process;
        if (hasAutoJoin && hasSeeds) {
            process.lookup = new SimulatedLookup(this, host);
            process.leaders = atJoinAddresses(host, SimulatedHost::isLeader);
        }
        if (!host.isServer) {
            Selection stored = disk.selection;
            if (bug == Bug.IGNORES_CHANGED_JOIN_ADDRESSES) {
                stored = new Selection(stored.clusterId(), host.join, stored.ancestry(), stored.dismissed());
            }
            process.selector = new ClusterSelector(stored, host.join, now);
            return;
        }
        if (disk.raftId.isEmpty() || (disk.last == null && !disk.owner.equals(host.nodeId))) {
            disk.reinstall(newId("r"), host.nodeId, "", ClusterNotes.NONE);
        }
        if (bug == Bug.IGNORES_CHANGED_NODE_ID) {
            disk.owner = host.nodeId;
        }
        process.isDiscoveryFinished = disk.last == null || bug == Bug.VOTES_IMMEDIATELY;
        process.claimants = claimants(host);
        stepServer(host);
    }

    /** Advances the time. Rounds are a second apart, or five while nothing happens. */
    void run(int seconds) {
        for (long end = now + seconds * SECOND; now < end; ) {
            now += hasChanged ? SECOND : 5 * SECOND;
            List<SimulatedHost> running = new ArrayList<>(hosts);
            running.removeIf(host -> host.process == null);
            Collections.shuffle(running, random);
            raft.tick(running.stream().filter(host -> host.isServer).toList());
            running.removeIf(host -> host.process == null);
            observeClaims(running);
            hasChanged = gossip.tick(running);
            running.forEach(this::stepLookup);
            for (SimulatedHost host : running) {
                if (host.isServer) {
                    stepServer(host);
                } else {
                    stepClient(host);
                }
                if (hasWrites && host.isLeader()) {
                    raft.write(host);
                }
            }
        }
    }

    private void stepLookup(SimulatedHost host) {
        Process process = requireNonNull(host.process);
        if (process.lookup != null) {
            if (process.selector != null && process.lookup.isFirstPending()) {
                process.selector.postponeDiscovery(now);
            }
            process.lookup.tick();
            process.leaders.retainAll(atJoinAddresses(host, SimulatedHost::isLeader));
        }
    }

    private List<ServerStatus> responses(SimulatedHost host) {
        List<ServerStatus> responses = new ArrayList<>();
        for (String address : requireNonNull(host.process).polled) {
            SimulatedHost other = reach(host, address);
            if (other != null && other.status() != null) {
                responses.add(other.status());
                if (host.isServer) {
                    hasChanged |= requireNonNull(other.process).callers.add(host.address);
                }
            }
        }
        return responses;
    }

    private void stepServer(SimulatedHost host) {
        Process process = requireNonNull(host.process);
        List<ServerStatus> responses = responses(host);
        for (int round = 0; ; round++) {
            check(round < MAX_ACTIONS_PER_ROUND, "the rules never come to rest");
            ClusterView view = view(host, responses);
            process.view = view;
            process.status = view.status();
            process.mayVote = view.mayVote();
            if (!perform(host, ClusterRules.next(view, () -> newId("cluster")))) {
                Set<String> polled = view.addressesToPoll();
                if (host.disk.provisional || host.disk.clusterId.isEmpty()) {
                    polled.addAll(process.callers);
                }
                polled.remove(host.address);
                hasChanged |= !polled.equals(process.polled);
                process.polled = polled;
                // A status that is outdated by two voter changes can look like a fork until it is polled again.
                boolean seesFork = host.isLeader()
                        && !process.status.otherHistory(responses).isEmpty();
                process.forkRounds = seesFork ? process.forkRounds + 1 : 0;
                check(
                        process.forkRounds < 2 || hosts.stream().anyMatch(each -> each.disk.isRestoredImage),
                        "status reports a fork although no disk was rolled back");
                check(process.leader == null || view.phase() != Phase.SUSPENDED, "a server with a leader is suspended");
                check(
                        view.phase() != Phase.SUSPENDED
                                || process.status.problem().contains("rm '/my data/raft/suspended'"),
                        "a suspended server suggests deleting another file");
                return;
            }
        }
    }

    private ClusterView view(SimulatedHost host, List<ServerStatus> responses) {
        Process process = requireNonNull(host.process);
        Disk disk = host.disk;
        return new ClusterView(
                now / 1_000_000 + 1,
                new ClusterView.Local(
                        "dc1",
                        new ClusterNotes.Server(disk.raftId, host.nodeId, host.name, host.address),
                        "/my data",
                        host.expect,
                        /* isAclOmitted= */ true,
                        AutopilotConfig.DEFAULT,
                        FailureTimeouts.DEFAULT,
                        1,
                        RESOURCES,
                        process.timers.removed(now)),
                new ClusterView.Disk(
                        disk.owner,
                        disk.clusterId,
                        disk.initialVoters,
                        disk.last != null,
                        disk.provisional,
                        disk.hasPeersFile,
                        !disk.notes.claims().isEmpty() && !disk.hasSuspensionFile),
                disk.notes,
                new ClusterView.Discovery(
                        process.hasSeeds,
                        process.lookup != null && bug != Bug.BOOTSTRAPS_DURING_LOOKUP,
                        gossip.joinTargets(host),
                        process.lookup == null
                                ? Duration.ofNanos(now - process.startNanos)
                                : process.lookup.sinceFirstEnded(),
                        process.isDiscoveryFinished),
                process.runsRaft ? raftState(host) : null,
                List.copyOf(process.members.values()),
                responses);
    }

    private ClusterView.RaftState raftState(SimulatedHost host) {
        Process process = requireNonNull(host.process);
        Disk disk = host.disk;
        boolean hidesLeader = bug == Bug.OBEYS_CLAIM_DESPITE_LEADER
                && disk.notes.dismissed().isEmpty()
                && !claimants(host).isEmpty();
        var status = new ServerStatus.Raft(
                process.leader == null || hidesLeader ? "" : process.leader.disk.raftId,
                disk.voters(),
                List.of(),
                disk.last == null ? 0 : disk.last.index);
        if (!host.isLeader()) {
            process.timers.reset(now);
            return new ClusterView.RaftState(status, disk.learners(), null);
        }
        Map<String, Duration> sinceLastContact = new HashMap<>();
        Map<String, Integer> levels = new HashMap<>();
        for (ClusterNotes.Server server : disk.notes.servers()) {
            long last = process.lastContact.getOrDefault(server.raftId(), process.electedNanos);
            sinceLastContact.put(server.raftId(), Duration.ofNanos(now - last));
            levels.put(server.raftId(), 1);
        }
        Set<String> alive = responsive(host, disk.voters());
        Set<String> leavers = new HashSet<>(alive);
        leavers.removeIf(raftId -> !raft.connect(host, raftId).process.isLeaving);
        Map<String, Duration> ready = process.timers.measureReadiness(
                disk.learners(), responsive(host, disk.learners()), sinceLastContact, now);
        return new ClusterView.RaftState(
                status,
                disk.learners(),
                new ClusterView.Leadership(true, alive, leavers, sinceLastContact, ready, levels, alive, false));
    }

    Set<String> responsive(SimulatedHost leader, Iterable<String> raftIds) {
        Set<String> responsive = new TreeSet<>();
        for (String raftId : raftIds) {
            if (raft.connect(leader, raftId) != null) {
                responsive.add(raftId);
            }
        }
        return responsive;
    }

    /** Performs an action, and returns whether the rules must run again. */
    private boolean perform(SimulatedHost host, Action action) {
        Process process = requireNonNull(host.process);
        Disk disk = host.disk;
        if (action instanceof Action.Remember) {
            hasChanged = true;
        } else if (!(action instanceof Action.None || action instanceof Action.Wait)) {
            log(host.name + " " + action);
        }
        switch (action) {
            case Action.None _, Action.Wait _, Action.Transfer _ -> {
                return false;
            }
            case Action.Stop stop -> throw new AssertionError("no simulated server has ACLs: " + stop.reason());
            case Action.ChangeMembers(var changes) -> {
                var before = new HashSet<>(disk.voters());
                int count = before.size();
                changes.forEach(change -> raft.change(host, change));
                before.removeAll(disk.voters());
                check(
                        disk.voters().size() >= Math.min(count, 3)
                                || before.stream().allMatch(raftId -> hasLeft(host, raftId)),
                        "Autopilot left fewer than three voters");
                return false;
            }
            case Action.Remember(ClusterNotes notes) -> {
                disk.hasSuspensionFile = !notes.claims().isEmpty()
                        && (disk.hasSuspensionFile || disk.notes.claims().isEmpty());
                disk.notes = notes;
            }
            case Action.Vote(var vote) -> {
                check(process.leaders.isEmpty(), "a server bootstrapped beside a reachable cluster");
                disk.clusterId = vote.clusterId();
                disk.initialVoters = vote.initialVoters();
                disk.provisional = vote.initialVoters().size() == 1;
            }
            case Action.Join(String clusterId) -> {
                checkFirstCluster(host, clusterId);
                disk.clusterId = clusterId;
                disk.initialVoters = List.of();
            }
            case Action.StartRaft _ -> {
                check(
                        hosts.stream().noneMatch(other -> other.runsRaft() && other.disk.raftId.equals(disk.raftId)),
                        "two nodes run under one Raft ID");
                process.runsRaft = true;
            }
            case Action.FinishDiscovery _ -> process.isDiscoveryFinished = true;
            case Action.RejectRecovery _ -> disk.hasPeersFile = false;
            case Action.Recover(String clusterId, ClusterNotes notes) -> {
                recoveries.add(notes.ancestry().getLast());
                disk.reinstall(newId("r"), host.nodeId, clusterId, notes);
                disk.last = new Entry(disk.last, disk.term, false, List.of(disk.raftId), Set.of());
                disk.hasPeersFile = false;
                process.isDiscoveryFinished = true;
            }
            case Action.Rejoin rejoin -> {
                checkNothingIsLost(host);
                disk.reinstall(newId("r"), host.nodeId, rejoin.clusterId(), ClusterNotes.NONE);
                disk.last = null;
                process.runsRaft = false;
                process.leader = null;
                process.isDiscoveryFinished = true;
            }
        }
        return true;
    }

    private static boolean hasLeft(SimulatedHost leader, String raftId) {
        ClusterView view = requireNonNull(requireNonNull(leader.process).view);
        return view.raft().leadership().leavers().contains(raftId)
                || view.notes()
                        .server(raftId)
                        .flatMap(view::member)
                        .filter(member -> member.state() == MembershipView.State.LEAVING
                                || member.state() == MembershipView.State.LEFT)
                        .isPresent();
    }

    /** Checks that a server does not set aside the only copy of an acknowledged write. */
    private void checkNothingIsLost(SimulatedHost host) {
        Entry committed = raft.committed.get(host.disk.clusterId);
        check(
                committed == null
                        || committed.writes == 0
                        || host.disk.last == null
                        || hosts.stream()
                                .anyMatch(other -> other != host
                                        && other.disk.last != null
                                        && other.disk.last.extendsEntry(committed))
                        || !host.disk.last.extendsEntry(committed),
                "a server set aside the only copy of an acknowledged write");
    }

    /** Returns the servers at a host's join addresses that have recovered the host's cluster. */
    private Set<Process> claimants(SimulatedHost host) {
        return atJoinAddresses(
                host,
                other -> other.runsRaft()
                        && other.disk.notes.recoveryFrom(host.disk.clusterId).isPresent());
    }

    /** Returns the matching agents at a host's join addresses, unless a failed lookup hides them. */
    private Set<Process> atJoinAddresses(SimulatedHost host, Predicate<SimulatedHost> filter) {
        Set<Process> found = new HashSet<>();
        for (String address : isFirstLookupPending(host) ? joinAddresses(host) : knownAddresses(host)) {
            SimulatedHost other = reach(host, address);
            if (other != null && filter.test(other)) {
                found.add(other.process);
            }
        }
        return found;
    }

    private void checkFirstCluster(SimulatedHost host, String clusterId) {
        check(
                !isFirstLookupPending(host)
                        || requireNonNull(host.process).leaders.isEmpty()
                        || !atJoinAddresses(host, other -> other.clusterId().equals(clusterId))
                                .isEmpty(),
                "a server joined another cluster before it had looked up its own");
    }

    private void observeClaims(List<SimulatedHost> running) {
        for (SimulatedHost host : running) {
            Process process = requireNonNull(host.process);
            if (!process.claimants.isEmpty()) {
                process.claimants.retainAll(claimants(host));
            }
            for (Recovery recovery : recoveries) {
                if (host.runsRaft()
                        && host.disk.clusterId.equals(recovery.oldClusterId())
                        && (host.isLeader() || host.disk.raftId.equals(recovery.raftId()))) {
                    excused.add(recovery);
                }
            }
        }
    }

    /** Checks that no server has voted although it could have learned of a recovery. */
    void onElected(SimulatedHost leader, List<SimulatedHost> voters) {
        log(leader.name + " leads " + leader.disk.clusterId);
        for (SimulatedHost voter : voters) {
            Set<Process> claimants = claimants(voter);
            claimants.retainAll(requireNonNull(voter.process).claimants);
            for (Process claimant : claimants) {
                Recovery claim = requireNonNull(claimant.status)
                        .notes()
                        .recoveryFrom(voter.disk.clusterId)
                        .orElseThrow();
                check(
                        voters.size() == 1
                                || excused.contains(claim)
                                || missesNoServer(voter, claim)
                                || voters.stream().anyMatch(each -> each.disk.raftId.equals(claim.raftId())),
                        "a server voted in a cluster that was replaced at one of its join addresses");
            }
        }
    }

    /**
     * Returns whether a voter never knew the recovered server, and reaches every known server. It then votes without
     * waiting. See "Limits" in {@code docs/internals/cluster-identity.md}.
     */
    private boolean missesNoServer(SimulatedHost voter, Recovery claim) {
        return voter.disk.notes.servers().stream()
                .map(ClusterNotes.Server::raftId)
                .allMatch(raftId -> !raftId.equals(claim.raftId()) && raft.connect(voter, raftId) != null);
    }

    private void stepClient(SimulatedHost host) {
        Process process = requireNonNull(host.process);
        ClusterSelector selector = requireNonNull(process.selector);
        if (process.isSettled) {
            selector.markServersAlive(now);
        }
        String before = host.disk.selection.clusterId();
        List<MembershipView.Peer> members = List.copyOf(process.members.values());
        List<ServerStatus> responses = responses(host);
        if (responses.stream()
                .anyMatch(each -> each.isServing() && each.clusterId().equals(before))) {
            process.servedNanos = now;
        }
        selector.update(new ClusterSelector.View(members, host.join, gossip.joinTargets(host), responses), now);
        host.disk.selection = selector.selection();
        String after = host.disk.selection.clusterId();
        if (!after.equals(before)) {
            log(host.name + " selects " + after);
            check(host.isRepointed || process.servedNanos != now, "a client left servers that respond");
            host.isRepointed = false;
        }
        host.isRepointed &= joinAddresses(host).stream()
                .map(address -> reach(host, address))
                .filter(Objects::nonNull)
                .noneMatch(other -> other.clusterId().equals(after)
                        && host.disk.selection.joinAddresses().equals(host.join));
        process.isSettled = selector.isSettled(members);
        process.polled = process.isSettled
                ? Set.of()
                : new TreeSet<>(ServerStatusPoller.proposedAddresses(members, gossip.joinTargets(host))
                        .keySet());
    }
}
