package registry.it.histories;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.UUID;
import registry.api.json.Json;
import registry.common.client.RegistryClient.Response;
import registry.it.fixture.Cluster;
import tools.jackson.databind.JsonNode;

/** The checks of what a cluster promises when it reports health. */
record Promises(OperatedCluster cluster, Writes writes) {
    /** Orders Raft statistics as voters compare the logs of candidates. */
    private static final Comparator<JsonNode> BY_LAST_ENTRY = Comparator.<JsonNode>comparingLong(
                    stats -> stats.path("last_log_term").asLong())
            .thenComparingLong(stats -> stats.path("last_log_index").asLong());

    /** Checks that an event and a keyring request from each member reach all members. An event is fired only once. */
    void checkGossip() {
        List<Member> members = cluster.members();
        for (Member sender : members) {
            cluster.await("all members respond to the keyring request of " + sender)
                    .untilAsserted(() -> assertThat(keyHolders(sender)).isEqualTo(members.size()));
            String event = UUID.randomUUID().toString();
            cluster.note("%s fires the event %s", sender, event);
            Response fired = sender.send("PUT", "/v1/event/fire/" + event);
            assertThat(fired.status()).as(fired.text()).isEqualTo(200);
            for (Member receiver : members) {
                cluster.await("the event of " + sender + " reaches " + receiver)
                        .until(() ->
                                !receiver.get("/v1/event/list?name=" + event).isEmpty());
            }
        }
    }

    private static int keyHolders(Member sender) {
        Response response = sender.send("GET", "/v1/operator/keyring");
        assertThat(response.status()).as(response.text()).isEqualTo(200);
        return Json.tree(response.body())
                .valueStream()
                .filter(pool -> !pool.path("WAN").asBoolean())
                .mapToInt(pool -> pool.path("Keys").path(Cluster.GOSSIP_KEY).asInt())
                .sum();
    }

    /** Checks that the cluster accepts a write, and that no running server lacks an acknowledged one. */
    void checkWrites() {
        writes.awaitWrite(cluster.runningServers().getFirst());
        writes.awaitReplicated();
    }

    /**
     * Checks that each follower gives up on a silent leader, which is how its campaign begins. The other servers reject
     * its pre-vote, so no new term begins. A new term would restart the timers of all servers, and thereby hide a timer
     * that was not running.
     */
    void checkFollowersNoticeSilentLeader() {
        for (Member follower : cluster.runningServersExcept(cluster.awaitLeader())) {
            cluster.blockRequests(cluster.runningServersExcept(follower), List.of(follower));
            cluster.await(follower + " gives up on the silent leader")
                    .until(() -> follower.isLeader()
                            || "".equals(follower.get("/v1/status/leader").stringValue()));
            cluster.heal();
            cluster.awaitHealthy();
        }
    }

    /** Checks that each voter wins an election without a transfer, in the given order, and then accepts a write. */
    void checkEachVoterWinsElection(List<Member> voters) {
        var remaining = new ArrayList<>(voters);
        while (!remaining.isEmpty()) {
            Member leader = cluster.awaitLeader();
            // A leader that remains last has been elected during this check, because its predecessors have all led.
            Member candidate = remaining.stream()
                    .filter(voter -> voter != leader)
                    .findFirst()
                    .orElse(leader);
            if (winsElection(candidate)) {
                remaining.remove(candidate);
                writes.awaitWrite(candidate);
            }
            cluster.heal();
            cluster.awaitHealthy();
        }
    }

    /**
     * Lets only the candidate send Raft requests, so that no other server can lead, campaign or transfer leadership.
     *
     * @return false if the candidate has missed an entry, so that Raft does not allow it to win
     */
    private boolean winsElection(Member candidate) {
        writes.awaitReplicated();
        cluster.blockRequests(cluster.runningServersExcept(candidate), cluster.servers());
        cluster.await(candidate + " wins an election").until(() -> candidate.isLeader() || isBehindQuorum(candidate));
        return candidate.isLeader();
    }

    private boolean isBehindQuorum(Member candidate) {
        List<JsonNode> others = cluster.runningServersExcept(candidate).stream()
                .map(Member::raftStats)
                .toList();
        JsonNode own = candidate.raftStats();
        long votes = 1
                + others.stream()
                        .filter(other -> BY_LAST_ENTRY.compare(other, own) <= 0)
                        .count();
        return votes <= cluster.servers().size() / 2;
    }

    /** Kills the leader, checks that writes resume and none is lost, and returns the killed server. */
    Member checkFailover() {
        Member leader = cluster.awaitLeader();
        cluster.stop(leader, "KILL");
        checkWrites();
        return leader;
    }
}
