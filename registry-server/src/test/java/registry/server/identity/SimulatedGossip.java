package registry.server.identity;

import static java.util.Objects.requireNonNull;

import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.TreeSet;
import registry.common.identity.MembershipView;
import registry.common.identity.MembershipView.Peer;
import registry.common.identity.MembershipView.State;

/**
 * A model of gossip. Two agents are linked if one is at a join address of the other, or at the address where the other
 * remembers its node ID. Linked agents form a pool, whose members all list each other. A member that is no longer in
 * the pool is marked as failed or left after a delay.
 */
record SimulatedGossip(IdentitySimulation world) {
    static final int RPC_PORT = 8300;

    private static final Duration FAILURE_TIMEOUT = Duration.ofSeconds(4);
    private static final SortedMap<String, String> NO_TAGS = new TreeMap<>();

    /** Updates the member lists, and returns whether any has changed. */
    boolean tick(List<SimulatedHost> running) {
        boolean hasChanged = false;
        List<SimulatedHost> remaining = new ArrayList<>(running);
        while (!remaining.isEmpty()) {
            List<SimulatedHost> pool = new ArrayList<>(List.of(remaining.removeFirst()));
            for (int i = 0; i < pool.size(); i++) {
                SimulatedHost host = pool.get(i);
                for (SimulatedHost other : List.copyOf(remaining)) {
                    if (contacts(host, other) || contacts(other, host)) {
                        remaining.remove(other);
                        pool.add(other);
                    }
                }
            }
            List<Peer> records = pool.stream().map(SimulatedGossip::record).toList();
            for (SimulatedHost host : pool) {
                hasChanged |= update(host, records);
            }
        }
        return hasChanged;
    }

    private boolean contacts(SimulatedHost from, SimulatedHost to) {
        SimulatedLookup lookup = requireNonNull(from.process).lookup;
        List<String> contacted = lookup == null ? world.joinAddresses(from) : lookup.contacted();
        return from.side == to.side
                && (to.nodeId.equals(from.disk.remembered.get(to.address)) || contacted.contains(to.address));
    }

    private static Peer record(SimulatedHost host) {
        var metadata = new TreeMap<String, String>();
        metadata.put(MembershipView.CLUSTER_ID, host.clusterId());
        return new Peer(
                host.nodeId,
                host.name,
                ip(host.address),
                host.isServer,
                RPC_PORT,
                requireNonNull(host.process).isLeaving ? State.LEAVING : State.ALIVE,
                NO_TAGS,
                metadata);
    }

    private static String ip(String address) {
        return address.substring(0, address.indexOf(':'));
    }

    private boolean update(SimulatedHost host, List<Peer> pool) {
        SimulatedHost.Process process = requireNonNull(host.process);
        boolean hasChanged = false;
        for (Peer peer : pool) {
            process.lastSeen.put(peer.name(), world.now);
            if (!peer.equals(process.members.get(peer.name()))) {
                process.members.values().removeIf(old -> old.id().equals(peer.id()));
                process.members.put(peer.name(), peer);
                Map<String, String> remembered = new HashMap<>(host.disk.remembered);
                if (!peer.id().equals(host.nodeId)) {
                    remembered.put(peer.address() + ":" + RPC_PORT, peer.id());
                }
                host.disk.remembered = remembered;
                hasChanged = true;
            }
        }
        for (var entry : process.members.entrySet()) {
            Peer old = entry.getValue();
            if ((old.state() == State.ALIVE || old.state() == State.LEAVING)
                    && world.now - process.lastSeen.getOrDefault(old.name(), 0L) >= FAILURE_TIMEOUT.toNanos()) {
                entry.setValue(new Peer(
                        old.id(),
                        old.name(),
                        old.address(),
                        old.server(),
                        RPC_PORT,
                        old.state() == State.ALIVE ? State.FAILED : State.LEFT,
                        NO_TAGS,
                        old.metadata()));
                hasChanged = true;
            }
        }
        return hasChanged;
    }

    Set<String> joinTargets(SimulatedHost host) {
        Set<String> nodeIds = new TreeSet<>();
        for (String address : world.knownAddresses(host)) {
            SimulatedHost target = world.reach(host, address);
            if (target != null && target != host) {
                nodeIds.add(target.nodeId);
            }
        }
        return nodeIds;
    }
}
