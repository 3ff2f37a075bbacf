package registry.it.histories;

import static org.assertj.core.api.Assertions.assertThat;
import static registry.testsupport.Waits.WAIT_TIMEOUT;

import java.time.Duration;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.concurrent.Executors;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.ScheduledFuture;
import java.util.concurrent.TimeUnit;
import registry.common.client.RegistryClient.Response;
import tools.jackson.databind.JsonNode;

/** A client that writes a new key with each request, and remembers which writes were acknowledged. */
final class Writes {
    private static final Duration WRITE_TIMEOUT = Duration.ofSeconds(5);
    private static final long WRITE_INTERVAL_MILLIS = 300;

    private final OperatedCluster cluster;
    private final Set<String> acknowledged = new HashSet<>();
    private int attempts;

    /** A snapshot, and the acknowledged keys that it contains. */
    record Snapshot(byte[] archive, Set<String> keys) {}

    Writes(OperatedCluster cluster) {
        this.cluster = cluster;
    }

    /** Runs {@code steps} while another thread writes through each member in turn. */
    void during(Runnable steps) {
        try (ScheduledExecutorService writer = Executors.newSingleThreadScheduledExecutor()) {
            ScheduledFuture<?> writing =
                    writer.scheduleWithFixedDelay(this::tryNextMember, 0, WRITE_INTERVAL_MILLIS, TimeUnit.MILLISECONDS);
            steps.run();
            if (writing.isDone()) {
                throw new AssertionError("the writer failed", writing.exceptionNow());
            }
        }
    }

    private synchronized void tryNextMember() {
        List<Member> members = cluster.members();
        tryWrite(members.get(attempts % members.size()));
    }

    private synchronized boolean tryWrite(Member member) {
        String key = "writes/" + ++attempts;
        boolean isAcknowledged =
                member.send("PUT", "/v1/kv/" + key, new byte[1], WRITE_TIMEOUT).isOk();
        if (isAcknowledged) {
            acknowledged.add(key);
        }
        return isAcknowledged;
    }

    /** Blocks until a write through this member is acknowledged. */
    void awaitWrite(Member member) {
        cluster.await("a write through " + member).until(() -> tryWrite(member));
    }

    synchronized Snapshot saveSnapshot() {
        Response response = cluster.await("a snapshot")
                .until(() -> cluster.awaitLeader().send("GET", "/v1/snapshot"), Response::isOk);
        return new Snapshot(response.body(), Set.copyOf(acknowledged));
    }

    /** Restores a snapshot through a member, and stops expecting the writes that followed the snapshot. */
    synchronized void restore(Snapshot snapshot, Member member) {
        cluster.await("a restore through " + member).untilAsserted(() -> {
            Response response = member.send("PUT", "/v1/snapshot", snapshot.archive(), WAIT_TIMEOUT);
            cluster.note("restore through %s: %d %s", member, response.status(), response.text());
            assertThat(response.status()).as(response.text()).isEqualTo(200);
        });
        acknowledged.retainAll(snapshot.keys());
    }

    /** Blocks until the local state of each running server has every acknowledged write. */
    synchronized void awaitReplicated() {
        long committed = cluster.awaitLeader().raftStats().path("commit_index").asLong();
        for (Member server : cluster.runningServers()) {
            // A server without current state forwards even a stale read, so the keys alone would prove nothing.
            cluster.await(server + " applies the entry " + committed)
                    .until(() -> server.raftStats().path("applied_index").asLong() >= committed);
            cluster.await(server + " has every acknowledged write")
                    .untilAsserted(() -> assertThat(server.get("/v1/kv/writes/?keys&stale"))
                            .map(JsonNode::asString)
                            .containsAll(acknowledged));
        }
    }
}
