package registry.server.faults;

import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.EnumMap;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.locks.LockSupport;
import registry.common.identity.MembershipView.State;
import registry.server.faults.FaultCluster.Node;
import registry.server.faults.FaultyNetwork.LinkCondition;

/** A fault injector that applies randomly chosen faults to a cluster. */
final class Nemesis {
    /** A type of fault, or an action that ends a fault. */
    enum Fault {
        LOSSY_NETWORK,
        PARTITION,
        ONE_WAY,
        HEAL_NETWORK,
        KILL,
        POWER_CUT,
        KILL_LEADER,
        POWER_CUT_OF_ALL,
        POWER_CUT_AT_A_VOTE,
        RESTART,
        TRANSFER_LEADERSHIP,
        SUSPECT,
        FORCE_SNAPSHOT_INSTALL,
        LEAVE_AND_RETURN,
        WIPE
    }

    private final FaultCluster cluster;
    private final Random random;
    private final AtomicBoolean armed = new AtomicBoolean();
    private final Map<Fault, Integer> counts = new EnumMap<>(Fault.class);

    Nemesis(FaultCluster cluster, Random random) {
        this.cluster = cluster;
        this.random = random;
        cluster.invariants.onVote(this::voted);
    }

    /** Returns how often each fault has been injected. */
    Map<Fault, Integer> counts() {
        return counts;
    }

    void injectFaultsFor(Duration duration) {
        long end = System.nanoTime() + duration.toNanos();
        while (System.nanoTime() - end < 0) {
            Fault fault = Fault.values()[random.nextInt(Fault.values().length)];
            if (inject(fault)) {
                counts.merge(fault, 1, Integer::sum);
            }
            sleepMillis(50 + random.nextInt(600));
        }
    }

    private static void sleepMillis(int millis) {
        LockSupport.parkNanos(TimeUnit.MILLISECONDS.toNanos(millis));
    }

    /** Injects a fault. Returns false if the fault cannot be injected in the cluster's current state. */
    boolean inject(Fault fault) {
        switch (fault) {
            case LOSSY_NETWORK -> makeNetworkLossy();
            case PARTITION -> partition();
            case ONE_WAY -> oneWay();
            case HEAL_NETWORK -> cluster.setAllLinks(LinkCondition.HEALTHY);
            case KILL -> anyNode().kill(false);
            case POWER_CUT -> anyNode().kill(true);
            case KILL_LEADER -> {
                return onLeader(leader -> leader.kill(random.nextBoolean()));
            }
            case POWER_CUT_OF_ALL -> powerCutOfAll();
            case POWER_CUT_AT_A_VOTE -> {
                armed.set(true);
                return onLeader(leader -> leader.kill(true));
            }
            case RESTART -> cluster.nodes.forEach(Node::start);
            case TRANSFER_LEADERSHIP -> {
                return onLeader(leader -> {
                    ServerIncarnation incarnation = leader.incarnation();
                    if (incarnation != null) {
                        incarnation.relinquishLeadership();
                    }
                });
            }
            case SUSPECT -> suspect();
            case FORCE_SNAPSHOT_INSTALL -> {
                return forceSnapshotInstall();
            }
            case LEAVE_AND_RETURN -> {
                return leaveAndReturn();
            }
            case WIPE -> {
                return wipe();
            }
        }
        return true;
    }

    private Node anyNode() {
        return cluster.nodes.get(random.nextInt(cluster.nodes.size()));
    }

    private interface NodeAction {
        void applyTo(Node node);
    }

    private boolean onLeader(NodeAction action) {
        Node leader = cluster.leader();
        if (leader != null) {
            action.applyTo(leader);
        }
        return leader != null;
    }

    private void makeNetworkLossy() {
        cluster.setAllLinks(new LinkCondition(
                false,
                random.nextDouble() * 0.3,
                random.nextDouble() * 0.2,
                random.nextDouble() * 0.5,
                1 + random.nextInt(200)));
    }

    private void partition() {
        List<Node> shuffled = new ArrayList<>(cluster.nodes);
        Collections.shuffle(shuffled, random);
        int split = 1 + random.nextInt(shuffled.size() - 1);
        for (Node a : shuffled.subList(0, split)) {
            for (Node b : shuffled.subList(split, shuffled.size())) {
                cluster.network.setLink(a.name, b.name, LinkCondition.CUT);
                cluster.network.setLink(b.name, a.name, LinkCondition.CUT);
            }
        }
    }

    /**
     * Creates a one-way partition. Blocks either the incoming or the outgoing traffic of a random server, on one of its
     * links or on all of them.
     */
    private void oneWay() {
        Node one = anyNode();
        boolean cutIncoming = random.nextBoolean();
        boolean all = random.nextBoolean();
        for (Node other : cluster.nodes) {
            if (other != one) {
                cluster.network.setLink(
                        cutIncoming ? other.name : one.name, cutIncoming ? one.name : other.name, LinkCondition.CUT);
                if (!all) {
                    return;
                }
            }
        }
    }

    private void powerCutOfAll() {
        cluster.nodes.forEach(node -> node.kill(true));
        cluster.nodes.forEach(Node::start);
    }

    /**
     * Simulates a power failure on a server that has just granted a vote, if a {@code POWER_CUT_AT_A_VOTE} fault is
     * pending. The server has already sent its vote response at this point.
     */
    private void voted(String voter) {
        if (armed.compareAndSet(true, false)) {
            for (Node node : cluster.nodes) {
                if (node.name.equals(voter)) {
                    node.kill(true);
                }
            }
        }
    }

    /** Makes gossip briefly report a running server as failed. */
    private void suspect() {
        Node node = anyNode();
        if (node.incarnation() != null) {
            cluster.gossip.setState(node.name, State.FAILED);
            sleepMillis(random.nextInt(400));
            if (node.incarnation() != null) {
                cluster.gossip.setState(node.name, State.ALIVE);
            }
        }
    }

    /**
     * Forces a snapshot install by isolating a random server until the leader has truncated the log entries that the
     * server needs. Returns false if the server is down or the entries are not truncated within four seconds.
     */
    private boolean forceSnapshotInstall() {
        Node node = anyNode();
        ServerIncarnation isolated = node.incarnation();
        if (isolated == null) {
            return false;
        }
        for (Node other : cluster.nodes) {
            cluster.network.setLink(node.name, other.name, LinkCondition.CUT);
            cluster.network.setLink(other.name, node.name, LinkCondition.CUT);
        }
        long end = System.nanoTime() + TimeUnit.SECONDS.toNanos(4);
        while (!needsSnapshot(isolated) && System.nanoTime() - end < 0) {
            sleepMillis(50);
        }
        boolean needsSnapshot = needsSnapshot(isolated);
        cluster.setAllLinks(LinkCondition.HEALTHY);
        return needsSnapshot;
    }

    private boolean needsSnapshot(ServerIncarnation isolated) {
        Node leader = cluster.leader();
        ServerIncarnation leaderIncarnation = leader == null ? null : leader.incarnation();
        return leaderIncarnation != null
                && leaderIncarnation != isolated
                && stat(leaderIncarnation, "first_log_index") > stat(isolated, "last_log_index") + 1;
    }

    private static long stat(ServerIncarnation incarnation, String name) {
        return Long.parseLong(incarnation.consensus.stats().getOrDefault(name, "0"));
    }

    /**
     * Restarts a random server with a wiped disk. A wipe is safe only in a healthy cluster, so this method first heals
     * all faults. Returns false without wiping if the cluster does not become healthy.
     */
    private boolean wipe() {
        if (!healAndAwaitHealthy()) {
            return false;
        }
        Node node = anyNode();
        node.wipe();
        sleepMillis(random.nextInt(300));
        node.start();
        cluster.awaitHealthy(Duration.ofSeconds(60));
        return true;
    }

    private boolean leaveAndReturn() {
        if (!healAndAwaitHealthy()) {
            return false;
        }
        Node node = anyNode();
        ServerIncarnation leaving = node.incarnation();
        if (leaving == null) {
            return false;
        }
        leaving.relinquishLeadership();
        cluster.gossip.setState(node.name, State.LEFT);
        long end = System.nanoTime() + TimeUnit.SECONDS.toNanos(2);
        // Limit the wait. The server may never learn of its removal, because the leader stops replicating to it.
        while (leaving.isVoter() && System.nanoTime() - end < 0) {
            sleepMillis(20);
        }
        node.kill(false);
        node.start();
        cluster.awaitHealthy(Duration.ofSeconds(60));
        return true;
    }

    /** Heals all faults and returns whether the cluster becomes healthy. */
    private boolean healAndAwaitHealthy() {
        armed.set(false);
        cluster.setAllLinks(LinkCondition.HEALTHY);
        cluster.nodes.forEach(Node::start);
        try {
            cluster.awaitHealthy(Duration.ofSeconds(60));
            return true;
        } catch (org.awaitility.core.ConditionTimeoutException e) {
            return false;
        }
    }

    /** Heals the network and restarts all crashed servers. */
    void healAll() {
        armed.set(false);
        cluster.setAllLinks(LinkCondition.HEALTHY);
        cluster.nodes.forEach(Node::start);
    }
}
