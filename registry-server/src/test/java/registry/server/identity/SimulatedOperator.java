package registry.server.identity;

import static java.util.Objects.requireNonNull;

import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.Set;
import java.util.function.Consumer;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;
import registry.common.identity.ClusterNotes.Server;
import registry.common.identity.ClusterSelector;
import registry.server.autopilot.VoterChangePlanner;
import registry.server.raft.MemberChange;

/**
 * An operator who installs a random cluster and then takes random actions. The operator never runs two hosts with one
 * node ID, and only {@link #restoreImage} rolls back a voter's disk.
 */
final class SimulatedOperator {
    private static final int MAX_HOSTS = 6;
    private static final int MAX_ACTIONS = 12;
    private static final int[] PAUSE_SECONDS = {0, 0, 1, 3, 8, 20, 40};

    private final IdentitySimulation world;
    private final Random random;
    private final List<SimulatedHost> hosts;
    private int hostNumber;

    SimulatedOperator(IdentitySimulation world) {
        this.world = world;
        this.random = world.random;
        this.hosts = world.hosts;
    }

    /** Installs a cluster, takes random actions, heals the network and stops the writes. */
    void runSequence() {
        install();
        world.hasFailingLookups = true;
        for (int actions = 1 + random.nextInt(MAX_ACTIONS); actions > 0; actions--) {
            act();
        }
        heal();
        if (random.nextBoolean()) {
            startStopped();
        }
        world.hasWrites = false;
        world.hasFailingLookups = false;
        world.steps.add("check");
    }

    /**
     * Restores a first server from the image of its time alone, if the other voters form a quorum. Starts without a
     * network raise its term, and writes can make its log the longer one.
     *
     * @return the restored server, or null if none qualifies
     */
    @Nullable
    SimulatedHost restoreImage() {
        SimulatedHost first =
                hosts.stream().filter(this::canRestoreImage).findFirst().orElse(null);
        if (first == null) {
            return null;
        }
        world.log("OPERATOR restore the image of " + first.name);
        kill(first);
        world.hasWrites = true;
        pause(PAUSE_SECONDS[random.nextInt(PAUSE_SECONDS.length)]);
        first.disk = requireNonNull(first.image).copy();
        first.disk.isRestoredImage = true;
        first.disk.provisional = false;
        first.side = 1;
        for (int starts = 1 + random.nextInt(6); starts > 0; starts--) {
            restart(first);
            world.raft.campaign(first); // JRaft elects a sole voter while it starts.
        }
        for (int writes = random.nextInt(3) * 50; writes > 0; writes--) {
            world.raft.write(first);
        }
        heal();
        for (int i = random.nextInt(4); i > 0; i--) {
            pause(random.nextInt(4));
            with("restart", host -> host != first && host.process != null, this::restart);
        }
        return first;
    }

    private boolean canRestoreImage(SimulatedHost host) {
        return host.image != null
                && host.runsRaft()
                && host.image.raftId.equals(host.disk.raftId)
                && host.process.leader != null
                && world.responsive(host, host.disk.voters()).size() - 1
                        > host.disk.voters().size() / 2
                // An empty server could join either history.
                && hosts.stream().noneMatch(other -> other.status() != null && other.disk.last == null);
    }

    /** Installs one, three or five servers and a client, and waits until the cluster has formed. */
    private void install() {
        int size = List.of(1, 3, 3, 3, 5).get(random.nextInt(5));
        boolean firstBootstraps = size == 1 || random.nextInt(3) == 0;
        List<String> all = new ArrayList<>();
        for (int i = 0; i < size; i++) {
            all.add(add(true, List.of(), firstBootstraps ? (i == 0 ? 1 : 0) : size).address);
        }
        boolean joinsFirstOnly = firstBootstraps && random.nextBoolean();
        hosts.forEach(host -> host.join = List.copyOf(joinsFirstOnly ? all.subList(0, 1) : all));
        world.dns = List.copyOf(all);
        add(false, random.nextBoolean() ? List.of(IdentitySimulation.DNS_NAME) : hosts.getFirst().join, 0);
        world.log("install " + hosts);
        hosts.forEach(world::start);
        world.steps.add("ready");
        world.run(world.hasAutoJoin ? 60 : 30);
    }

    /** Takes one random action, and lets a random time pass. */
    private void act() {
        switch (random.nextInt(world.hasAutoJoin ? 24 : 22)) {
            case 0, 1 -> with("stop", host -> host.process != null, this::kill);
            case 2 -> with("restart", _ -> true, this::restart);
            case 3 -> with("reinstall", _ -> true, this::reinstall);
            case 4 ->
                with("move", _ -> true, host -> {
                    move(host);
                    restart(host);
                });
            case 5 ->
                with("rename", _ -> true, host -> {
                    host.name = world.newId("name");
                    restart(host);
                });
            case 6 ->
                with("change node ID", _ -> true, host -> {
                    host.nodeId = world.newId("n");
                    restart(host);
                });
            case 7 -> with("clone", host -> host.isServer && hasRoom(), host -> world.start(copy(host)));
            case 8 ->
                with("drill", host -> host.disk.last != null && hasRoom(), host -> {
                    SimulatedHost copy = copy(host);
                    copy.side = random.nextInt(2);
                    recover(copy);
                });
            case 9 -> with("recover", host -> host.disk.last != null, this::recover);
            case 10 -> with("outage and recovery", host -> host.disk.last != null, this::recoverAfterOutage);
            case 11 ->
                with("override", host -> host.disk.hasSuspensionFile, host -> {
                    world.steps.add("override", host);
                    host.disk.hasSuspensionFile = false;
                    world.recoveries.stream()
                            .filter(recovery -> recovery.oldClusterId().equals(host.disk.clusterId))
                            .forEach(world.excused::add);
                });
            case 12, 13 -> {
                hosts.forEach(host -> host.side = random.nextInt(2));
                world.log("partition "
                        + hosts.stream()
                                .filter(host -> host.side == 1)
                                .map(host -> host.name)
                                .toList());
            }
            case 14 -> heal();
            case 15 -> with("add server next to", _ -> hasRoom(), this::addServer);
            case 16 -> with("point clients at", host -> host.isServer, this::repoint);
            case 17 -> with("remove a peer of", SimulatedHost::isLeader, this::removePeer);
            case 18 -> rebuild();
            case 19 -> with("leave", host -> host.process != null, this::leave);
            case 20 ->
                with("transfer the leadership of", SimulatedHost::isLeader, leader -> {
                    world.steps.add("transfer-leader", leader);
                    world.raft.transferLeadership(leader);
                });
            case 22, 23 -> with("add two servers next to", _ -> hosts.size() + 2 <= MAX_HOSTS, this::addGroup);
            default -> startStopped();
        }
        world.hasWrites = random.nextInt(3) > 0;
        pause(PAUSE_SECONDS[random.nextInt(PAUSE_SECONDS.length)]);
    }

    private void pause(int seconds) {
        world.steps.add(world.hasWrites ? "write" : "wait", seconds);
        world.run(seconds);
    }

    private void heal() {
        world.log("heal");
        hosts.forEach(host -> host.side = 0);
    }

    private void startStopped() {
        world.log("start the stopped hosts");
        hosts.stream().filter(host -> host.process == null).forEach(world::start);
    }

    private void with(String action, Predicate<SimulatedHost> filter, Consumer<SimulatedHost> change) {
        List<SimulatedHost> matching = hosts.stream().filter(filter).toList();
        if (!matching.isEmpty()) {
            SimulatedHost host = matching.get(random.nextInt(matching.size()));
            world.log("OPERATOR " + action + " " + host.name);
            change.accept(host);
        }
    }

    private boolean hasRoom() {
        return hosts.size() < MAX_HOSTS;
    }

    private String newAddress() {
        return "10.0.0." + ++hostNumber + ":" + SimulatedGossip.RPC_PORT;
    }

    SimulatedHost add(boolean isServer, List<String> join, int expect) {
        String address = newAddress();
        var host = new SimulatedHost(
                isServer, (isServer ? "s" : "c") + hostNumber, world.newId("n"), address, join, expect);
        hosts.add(host);
        return host;
    }

    private SimulatedHost copy(SimulatedHost original) {
        SimulatedHost copy = add(true, original.join, original.expect);
        copy.disk = original.disk.copy();
        world.steps.add("copy", copy, original);
        return copy;
    }

    private void kill(SimulatedHost host) {
        if (host.process != null) {
            world.steps.add("kill", host);
            host.process = null;
        }
    }

    private void restart(SimulatedHost host) {
        kill(host);
        world.start(host);
    }

    private void wipe(SimulatedHost host) {
        kill(host);
        world.steps.add("wipe", host);
        host.disk = new SimulatedHost.Disk();
    }

    /** Mirrors {@code registry leave}, which also makes the agent forget the other members. */
    private void leave(SimulatedHost host) {
        world.steps.add("leave", host);
        if (host.isLeader()) {
            world.raft.transferLeadership(host);
        }
        requireNonNull(host.process).isLeaving = true;
        world.run(2);
        host.process = null;
        host.disk.remembered = Map.of();
        host.disk.selection = ClusterSelector.Selection.NONE;
    }

    /** Gives a host a new address, and sometimes updates the join addresses that led to it. */
    private void move(SimulatedHost host) {
        String old = host.address;
        host.address = newAddress();
        if (random.nextInt(4) == 0) {
            return;
        }
        world.dns = world.dns.stream()
                .map(each -> each.equals(old) ? host.address : each)
                .toList();
        for (SimulatedHost other : hosts) {
            if (other.process == null && other.join.contains(old)) {
                other.join = other.join.stream()
                        .map(each -> each.equals(old) ? host.address : each)
                        .toList();
                other.isRepointed = true;
            }
        }
    }

    private void reinstall(SimulatedHost host) {
        wipe(host);
        if (random.nextBoolean()) {
            host.nodeId = world.newId("n");
        }
        if (host.isServer && random.nextInt(3) == 0) {
            host.expect = 1;
            host.side = random.nextInt(2);
        }
        restart(host);
    }

    private void rebuild() {
        world.log("OPERATOR rebuild all servers");
        List<SimulatedHost> servers =
                hosts.stream().filter(host -> host.isServer).toList();
        for (SimulatedHost host : servers) {
            wipe(host);
            host.nodeId = world.newId("n");
        }
        servers.forEach(world::start);
    }

    private void recover(SimulatedHost host) {
        kill(host);
        world.steps.add("peers.json", host);
        host.disk.hasPeersFile = true;
        world.start(host);
    }

    private void recoverAfterOutage(SimulatedHost survivor) {
        hosts.forEach(this::kill);
        if (random.nextBoolean()) {
            move(survivor);
        }
        recover(survivor);
        pause(9);
        if (random.nextBoolean()) {
            startStopped();
        }
    }

    /** Adds a server that joins a host, or one that starts a cluster of its own. */
    private void addServer(SimulatedHost next) {
        boolean isStray = random.nextBoolean();
        SimulatedHost added = add(true, isStray ? List.of() : List.of(next.address), isStray ? 1 : 0);
        world.start(added);
        if (isStray && random.nextBoolean()) {
            pause(3);
            added.join = List.of(next.address);
            restart(added);
        }
    }

    /** Adds servers that join a host, but that are enough to bootstrap without it. */
    private void addGroup(SimulatedHost next) {
        List<SimulatedHost> group = List.of(add(true, List.of(), 2), add(true, List.of(), 2));
        for (SimulatedHost host : group) {
            host.join = List.of(next.address, group.getFirst().address, group.getLast().address);
            world.start(host);
        }
    }

    private void repoint(SimulatedHost server) {
        world.dns = List.of(server.address);
        for (SimulatedHost host : hosts) {
            if (!host.isServer && !host.join.contains(IdentitySimulation.DNS_NAME) && !host.join.equals(world.dns)) {
                host.join = world.dns;
                // A change that is reverted before it has taken effect is no change.
                host.isRepointed = !host.isRepointed || !host.join.equals(host.disk.selection.joinAddresses());
                restart(host);
            }
        }
    }

    private void removePeer(SimulatedHost leader) {
        List<String> voters = leader.disk.voters();
        String raftId = voters.get(random.nextInt(voters.size()));
        Set<String> alive = world.responsive(leader, voters);
        if (VoterChangePlanner.hasQuorumWithout(raftId, Set.copyOf(voters), alive)) {
            String address = raftId.equals(leader.disk.raftId)
                    ? leader.address
                    : leader.disk.notes.server(raftId).map(Server::address).orElse("-");
            world.steps.add("remove-peer", leader, address);
            if (alive.contains(raftId)) {
                world.removedNanos.put(raftId, world.now);
                requireNonNull(leader.process).timers.onRemoved(raftId, world.now);
            }
            world.raft.change(leader, new MemberChange.RemoveVoter(raftId));
        }
    }
}
