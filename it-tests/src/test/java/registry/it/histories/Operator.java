package registry.it.histories;

import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.random.RandomGenerator;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/** An operator who forms a cluster and performs steps on it, with random choices of servers, signals and delays. */
final class Operator {
    private static final int MIN_SERVERS = 3;
    private static final int MAX_SERVERS = 5;

    /** A step, which begins in a healthy cluster. The cluster must become healthy again without further help. */
    enum Step {
        ADD_SERVER,
        ADD_CLIENT,
        RESTART_SERVER,
        RESTART_CLIENT,
        RESTART_ALL,
        WIPE,
        REPLACE,
        CHANGE_ADDRESS,
        RENAME,
        TRANSFER,
        TRANSFER_TO_PAUSED,
        TRANSFER_WHILE_DOWN,
        REMOVE_STOPPED_PEER,
        REMOVE_RUNNING_PEER,
        LEAVE,
        RESTORE,
        FALL_BEHIND,
        COMPACT
    }

    /** The stage of a server's join at which the operator interrupts it. */
    private enum Stage {
        STARTING,
        NON_VOTER,
        PROMOTION,
        VOTER
    }

    private enum Interruption {
        NONE,
        RESTART,
        RESTART_AT_NEW_ADDRESS,
        PAUSE,
        RESTART_LEADER,
        TRANSFER
    }

    private final OperatedCluster cluster;
    private final Writes writes;
    private final RandomGenerator random;
    private final List<String> spareHosts = new ArrayList<>();
    private @Nullable Member lastChanged;

    Operator(OperatedCluster cluster, Writes writes, RandomGenerator random) {
        this.cluster = cluster;
        this.writes = writes;
        this.random = random;
    }

    /** Starts the servers, either together or by joining the first one, and then the client agents. */
    void formCluster(int servers, int clients) {
        // Gossip resolves duplicate connections by comparing addresses, so their order is random too.
        Stream.generate(cluster::addHost).limit(servers + clients + 1L).forEach(spareHosts::add);
        Collections.shuffle(spareHosts, random);
        cluster.bootstrap(
                Stream.generate(this::newHost).limit(chance(70) ? servers : 1).toList());
        while (cluster.servers().size() < servers) {
            cluster.awaitLeader();
            cluster.start(cluster.addServer(newHost()));
        }
        for (int i = 0; i < clients; i++) {
            addClient();
        }
    }

    /** Returns the servers in random order, but with the one that a step changed last in front. */
    List<Member> serversBySuspicion() {
        List<Member> servers = shuffled(cluster.servers());
        if (servers.remove(lastChanged)) {
            servers.addFirst(lastChanged);
        }
        return servers;
    }

    void perform(Step step) {
        cluster.note("step %s", step);
        switch (step) {
            case ADD_SERVER -> addServer();
            case ADD_CLIENT -> addClient();
            case RESTART_SERVER -> restart(pickServer(), oneOf(0, 2, 5, 15));
            case RESTART_CLIENT -> restartClient();
            case RESTART_ALL -> restartAll();
            case WIPE -> wipe();
            case REPLACE -> replace();
            case CHANGE_ADDRESS -> restartAtNewAddress(pickServer());
            case RENAME -> rename();
            case TRANSFER -> cluster.transferLeadership(pickFollower().nodeId());
            case TRANSFER_TO_PAUSED -> transferToPaused(pickFollower());
            case TRANSFER_WHILE_DOWN -> transferWhileDown();
            case REMOVE_STOPPED_PEER -> removeStoppedPeer();
            case REMOVE_RUNNING_PEER -> removePeer(pickServer().nodeId());
            case LEAVE -> leave();
            case RESTORE -> restore();
            case FALL_BEHIND -> fallBehind();
            case COMPACT -> compactLog();
        }
    }

    private void addServer() {
        if (cluster.servers().size() == MAX_SERVERS) {
            leave();
            cluster.awaitHealthy();
        }
        join(cluster.addServer(newHost()));
    }

    private void addClient() {
        Member client = cluster.addClient(newHost());
        client.route = oneOf(JoinRoute.values());
        cluster.start(client);
    }

    /** Starts a server that is not a voter, and interrupts it or the leader at a random stage. */
    private void join(Member server) {
        lastChanged = server;
        server.route = chance(50) ? JoinRoute.ADVERTISED_ADDRESS : oneOf(JoinRoute.values());
        Stage stage = chance(30) ? Stage.NON_VOTER : oneOf(Stage.values());
        Interruption interruption = chance(40) ? Interruption.RESTART : oneOf(Interruption.values());
        cluster.note("%s at the stage %s", interruption, stage);
        if (stage == Stage.NON_VOTER || stage == Stage.PROMOTION) {
            cluster.holdPromotions(true);
        }
        cluster.start(server);
        switch (stage) {
            case STARTING -> awaitResponse(server);
            case NON_VOTER -> awaitPeer(server);
            case PROMOTION -> {
                awaitPeer(server);
                cluster.holdPromotions(false);
                // Autopilot reads its configuration every two seconds.
                delay(1);
            }
            case VOTER -> awaitVoter(server);
        }
        interrupt(server, interruption);
        if (stage == Stage.NON_VOTER) {
            cluster.awaitLog(server);
            cluster.holdPromotions(false);
        }
    }

    private void interrupt(Member server, Interruption interruption) {
        switch (interruption) {
            case NONE -> {}
            case RESTART -> restart(server, oneOf(0, 0, 3));
            case RESTART_AT_NEW_ADDRESS -> restartAtNewAddress(server);
            case PAUSE -> whilePaused(server, () -> delay(oneOf(2, 6)));
            case RESTART_LEADER -> restart(cluster.awaitLeader(), oneOf(0, 3));
            case TRANSFER -> cluster.transferLeadership("");
        }
    }

    private void restartClient() {
        if (cluster.clients().isEmpty()) {
            addClient();
            cluster.awaitHealthy();
        }
        Member client = oneOf(cluster.clients());
        client.route = oneOf(JoinRoute.values());
        restart(client, oneOf(0, 2, 12));
    }

    private void restartAll() {
        List<Member> members = chance(50) ? cluster.servers() : cluster.members();
        shuffled(members).forEach(this::stop);
        for (Member member : shuffled(members)) {
            cluster.start(member);
            delay(oneOf(0, 1));
        }
    }

    private void wipe() {
        Member server = pickServer();
        stop(server);
        server.wipe();
        server.bootstrapExpect = oneOf(0, MIN_SERVERS);
        if (chance(30)) {
            server.address = newHost();
        }
        delay(oneOf(0, 3));
        join(server);
    }

    private void replace() {
        Member old = pickServer();
        stop(old);
        cluster.remove(old);
        Member server = cluster.addServer(chance(50) ? old.address : newHost());
        join(server);
        awaitVoter(server);
        cluster.await("force-leave removes " + old).until(() -> {
            cluster.awaitLeader().send("PUT", "/v1/agent/force-leave/" + old.name);
            List<String> peers = cluster.raftPeers().findValuesAsString("Node");
            return !peers.isEmpty() && !peers.contains(old.name);
        });
    }

    private void rename() {
        Member server = pickServer();
        stop(server);
        server.name += "-renamed";
        cluster.start(server);
    }

    private void transferToPaused(Member target) {
        String id = target.nodeId();
        whilePaused(target, () -> {
            delay(oneOf(0, 0, 2));
            cluster.transferLeadership(id);
        });
    }

    /** Keeps a voter down during an election and a failed transfer. */
    private void transferWhileDown() {
        Member down = pickServer();
        stop(down);
        cluster.changeLeader();
        Member target = oneOf(cluster.runningServersExcept(cluster.awaitLeader()));
        if (cluster.servers().size() == MAX_SERVERS) {
            // A paused target would campaign when it resumes, and the election would hide what the transfer has left.
            String id = target.nodeId();
            stop(target);
            cluster.transferLeadership(id);
            cluster.start(target);
        } else {
            transferToPaused(target);
        }
        cluster.start(down);
    }

    private void removeStoppedPeer() {
        Member server = pickServer();
        String id = server.nodeId();
        stop(server);
        removePeer(id);
        if (chance(40)) {
            server.wipe();
            server.bootstrapExpect = 0;
        }
        join(server);
    }

    private void removePeer(String id) {
        cluster.note("remove the peer %s", id);
        cluster.await("the removal of the peer " + id).until(() -> {
            cluster.awaitLeader().send("DELETE", "/v1/operator/raft/peer?id=" + id);
            List<String> peers = cluster.raftPeers().findValuesAsString("ID");
            return !peers.isEmpty() && !peers.contains(id);
        });
    }

    /** Makes a server leave. It returns with its data if too few servers would remain. */
    private void leave() {
        Member server = pickServer();
        cluster.leave(server);
        if (cluster.servers().size() > MIN_SERVERS) {
            cluster.remove(server);
        } else {
            delay(oneOf(0, 3));
            join(server);
        }
    }

    private void restore() {
        Writes.Snapshot snapshot = writes.saveSnapshot();
        writes.awaitWrite(cluster.awaitLeader());
        Member follower = pickFollower();
        boolean isDown = chance(60);
        if (isDown) {
            stop(follower);
        }
        writes.restore(snapshot, oneOf(cluster.runningServers()));
        if (isDown) {
            cluster.start(follower);
        }
    }

    /** Makes a follower need a snapshot, and sometimes restarts it at about the time of the installation. */
    private void fallBehind() {
        Member follower = pickFollower();
        if (chance(40)) {
            whilePaused(follower, this::compactLog);
        } else {
            stop(follower);
            compactLog();
            cluster.start(follower);
        }
        if (chance(40)) {
            cluster.awaitLog(follower);
            restart(follower, 0);
        }
    }

    /** Writes until the leader has discarded all entries that its log has at first. */
    private void compactLog() {
        Member leader = cluster.awaitLeader();
        writes.awaitWrite(leader);
        long lastIndex = leader.lastLogIndex();
        cluster.await(leader + " compacts its log").until(() -> {
            leader.send("PUT", "/v1/kv/filler", new byte[OperatedCluster.SNAPSHOT_BYTES]);
            return leader.raftStats().path("first_log_index").asLong() > lastIndex;
        });
    }

    private void restart(Member member, int downSeconds) {
        stop(member);
        delay(downSeconds);
        cluster.start(member);
    }

    private void restartAtNewAddress(Member server) {
        stop(server);
        server.address = newHost();
        delay(oneOf(0, 3));
        cluster.start(server);
    }

    private void stop(Member member) {
        cluster.stop(member, oneOf("TERM", "KILL"));
    }

    private void whilePaused(Member server, Runnable action) {
        cluster.pause(server);
        action.run();
        cluster.resume(server);
    }

    private void awaitResponse(Member member) {
        cluster.await(member + " responds").until(() -> !member.self().isMissingNode());
    }

    /** Blocks until the leader replicates to the server. A wiped server becomes a voter even if promotions are held. */
    private void awaitPeer(Member server) {
        long lastIndex = cluster.awaitLeader().lastLogIndex();
        cluster.await(server + " catches up").until(() -> server.lastLogIndex() > lastIndex);
    }

    private void awaitVoter(Member server) {
        awaitPeer(server);
        cluster.await(server + " is a voter")
                .until(() -> cluster.raftPeers()
                        .valueStream()
                        .anyMatch(peer -> peer.path("ID").asString().equals(server.nodeId())
                                && peer.path("Voter").asBoolean()));
    }

    private Member pickServer() {
        lastChanged = chance(40) ? cluster.awaitLeader() : pickFollower();
        return lastChanged;
    }

    private Member pickFollower() {
        lastChanged = oneOf(cluster.runningServersExcept(cluster.awaitLeader()));
        return lastChanged;
    }

    private String newHost() {
        return spareHosts.isEmpty() ? cluster.addHost() : spareHosts.removeLast();
    }

    /** Simulates an operator's delay of half to one and a half times {@code seconds}. */
    private void delay(int seconds) {
        try {
            Thread.sleep(Duration.ofMillis(seconds * random.nextLong(500, 1500)));
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            throw new IllegalStateException("interrupted during a delay", e);
        }
    }

    private boolean chance(int percent) {
        return random.nextInt(100) < percent;
    }

    @SafeVarargs
    private <T> T oneOf(T... choices) {
        return choices[random.nextInt(choices.length)];
    }

    private Member oneOf(List<Member> choices) {
        return choices.get(random.nextInt(choices.size()));
    }

    private List<Member> shuffled(List<Member> members) {
        var copy = new ArrayList<>(members);
        Collections.shuffle(copy, random);
        return copy;
    }
}
