package registry.it.guides;

import static org.assertj.core.api.Assertions.assertThat;
import static registry.it.guides.GuideSite.RECOVERY_GUIDE;
import static registry.it.guides.GuideSite.TOKEN;
import static registry.it.guides.GuideSite.assertBatches;
import static registry.it.guides.GuideSite.awaitSummary;
import static registry.it.guides.GuideSite.eventually;
import static registry.it.guides.GuideSite.raftStat;
import static registry.it.guides.GuideSite.write;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Optional;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import registry.it.fixture.Cluster;
import registry.it.fixture.Node;
import registry.it.fixture.NodeLogs;

/** Follows the procedures of the recovery guide. {@link BackupGuideIT} follows the one that restores a backup. */
@ExtendWith(NodeLogs.class)
final class RecoveryGuideIT {
    static final String ALL_LOST = "Recover from the loss of all servers";

    private static final String MOVE = "Move a data directory to a new host";
    private static final String LOST_QUORUM = "Recover from lost quorum";
    private static final String REVERSE = "Reverse a mistaken recovery";
    private static final String INTERNAL = "Restore an internal snapshot";
    private static final String TWO_HISTORIES = "Choose between two histories";
    private static final String TWO_CLUSTERS = "Separate two clusters";
    private static final String OLD_DISK = "/mnt/old-disk/var/lib/registry";

    @Test
    void everyProcedureHasATest() throws IOException {
        assertThat(GuideOperator.blocksByHeading(RECOVERY_GUIDE))
                .containsOnlyKeys(
                        MOVE,
                        LOST_QUORUM,
                        REVERSE,
                        ALL_LOST,
                        INTERNAL,
                        "Finish a recovery",
                        TWO_HISTORIES,
                        TWO_CLUSTERS);
    }

    @Test
    void onlyReadableDiskRecoversEveryWriteOnANewHost() throws Exception {
        try (var site = new GuideSite(Cluster.of(3).later(1))) {
            Node lost = site.cluster.node("s1");
            Node second = site.cluster.node("s2");
            Node third = site.cluster.node("s3");
            Node newHost = site.cluster.node("s4");
            site.start(lost, second, third);
            String oldId = raftStat(lost, "cluster_id");
            write(lost, "early");
            third.kill();
            // With one server down, every acknowledged write is on both of the others.
            write(lost, "recent");
            second.kill();

            try (var recover = site.operator.follow(RECOVERY_GUIDE, LOST_QUORUM)) {
                String info = recover.run(lost, "registry info");
                lost.kill();
                GuideSite.replace(lost, newHost, newHost, second, third);
                copyDisk(site, lost, newHost);
                newHost.spawn();
                eventually().until(() -> newHost.agent().log().contains("opened Raft log"));
                assertThat(recover.run(newHost, "journalctl"))
                        .contains(info.replace(" ", "").strip().split("\\s+"));
                recover.runLine(newHost, "systemctl stop registry");
                recover.run(newHost, "peers.json");
                assertBatches(newHost, "early", "recent");
                for (Node server : List.of(second, third)) {
                    GuideSite.join(server, newHost);
                    recover.run(server, "mv ");
                }
            }

            site.finishRecovery(newHost, 3, "s2", "s3");
            assertBatches(third, "early", "recent");
            assertThat(raftStat(third, "cluster_id")).isNotEqualTo(oldId);
            assertThat(newHost.agent().dataDir().resolve("raft/peers.json")).doesNotExist();
        }
    }

    @Tag("soak")
    @Test
    void disksOfAMajorityLoseNothingOnNewHosts() throws Exception {
        try (var site = new GuideSite(Cluster.of(3).later(2))) {
            List<Node> old = site.cluster.servers().subList(0, 3);
            List<Node> newHosts = site.cluster.servers().subList(3, 5);
            site.start(old.toArray(Node[]::new));
            String clusterId = raftStat(old.getFirst(), "cluster_id");
            write(old.getFirst(), "early");
            old.getFirst().kill();
            write(old.getLast(), "recent");
            site.cluster.kill(old);

            for (int i = 0; i < newHosts.size(); i++) {
                GuideSite.replace(old.get(i), newHosts.get(i), newHosts.toArray(Node[]::new));
                try (var move = copyDisk(site, old.get(i), newHosts.get(i))) {
                    move.run(newHosts.get(i), "systemctl start");
                }
            }

            assertBatches(newHosts.getFirst(), "early", "recent");
            assertThat(raftStat(newHosts.getFirst(), "cluster_id")).isEqualTo(clusterId);
            old.getLast().wipe();
            GuideSite.join(old.getLast(), newHosts.getFirst());
            old.getLast().spawn();
            awaitSummary(newHosts.getFirst(), "another installation");
            site.finishRecovery(newHosts.getFirst(), 3, "s3");
        }
    }

    @Test
    void damagedDatabaseLosesOnlyTheWritesAfterItsInternalSnapshot() throws Exception {
        try (var site = new GuideSite(Cluster.of(1).later(1).with("raft_snapshot_bytes", 65_536))) {
            Node lost = site.cluster.node("s1");
            Node rebuilt = site.cluster.node("s2");
            site.start(lost);
            write(lost, "early");
            GuideSite.put(lost, "/v1/kv/large", "x".repeat(100_000));
            Path snapshot = eventually()
                    .until(() -> internalSnapshot(lost), Optional::isPresent)
                    .orElseThrow();
            write(lost, "recent");
            lost.kill();
            Files.delete(lost.agent().dataDir().resolve("db/CURRENT"));

            startEmptyCluster(site, lost, rebuilt);
            site.operator.fillIn(OLD_DISK, lost.agent().dataDir());
            site.operator.fillIn("NEWEST.snapshot", snapshot.getFileName());
            try (var restore = site.operator.follow(RECOVERY_GUIDE, INTERNAL)) {
                restore.run(rebuilt, "snapshot restore");
            }
            site.operator.useToken(TOKEN);

            assertBatches(rebuilt, "early");
            site.finishRecovery(rebuilt, 1);
        }
    }

    @Tag("soak")
    @Test
    void emptyClusterGetsTheServicesOfItsClientAgents() throws Exception {
        try (var site = new GuideSite(Cluster.of(1).clients(1))) {
            Node server = site.cluster.node("s1");
            Node client = site.cluster.node("c1");
            site.start(server, client);
            write(server, "lost");
            GuideSite.put(client, "/v1/agent/service/register", "{\"Name\": \"web\"}");
            server.kill();
            server.wipe();

            // The registration's token has the same secret in the new cluster.
            site.start(server);

            eventually()
                    .until(() -> GuideSite.get(server, "/v1/health/service/web?passing")
                            .text()
                            .contains("\"c1\""));
            assertBatches(client);
            site.finishRecovery(server, 1);
        }
    }

    @Tag("soak")
    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void reversedRecoveryKeepsOnlyTheOldClustersWrites(boolean oldServersSawIt) throws Exception {
        try (var site = new GuideSite(Cluster.of(3).clients(1))) {
            Node recovered = site.cluster.node("s1");
            List<Node> old = site.cluster.servers().subList(1, 3);
            Node client = site.cluster.node("c1");
            site.start(site.cluster.nodes().toArray(Node[]::new));
            write(recovered, "early");
            recovered.kill();
            write(old.getFirst(), "missed");
            site.cluster.kill(old);
            site.operator.follow(RECOVERY_GUIDE, LOST_QUORUM).run(recovered, "peers.json");
            assertBatches(client, "early");
            write(client, "abandoned");
            GuideOperator.Procedure reverse = site.operator.follow(RECOVERY_GUIDE, REVERSE);

            if (oldServersSawIt) {
                old.forEach(Node::spawn);
                for (Node server : old) {
                    Path marker = server.agent().dataDir().resolve("raft/suspended");
                    eventually().until(() -> Files.exists(marker));
                }
                reverse.run(recovered, "mv ");
                reverse.run(old.getFirst(), "raft/suspended");
            } else {
                reverse.run(recovered, "mv ");
                old.forEach(Node::spawn);
            }
            recovered.spawn();
            if (!oldServersSawIt) {
                reverse.run(client, "cluster.json");
            }

            assertBatches(client, "early", "missed");
            awaitSummary(old.getFirst(), "another installation");
            site.finishRecovery(old.getFirst(), 3, "s1");
        }
    }

    @Tag("soak")
    @Test
    void chosenHistorySurvivesAndTheAbandonedOneCanBeRead() throws Exception {
        try (var site = new GuideSite(Cluster.of(1).later(3))) {
            Node first = site.cluster.node("s1");
            List<Node> majority = site.cluster.servers().subList(1, 3);
            Node isolated = site.cluster.node("s4");
            site.start(first);
            write(first, "early");
            first.pause();
            isolated.copyDataFrom(first);
            first.resume();
            site.cluster.restart(majority);
            // The leader lists a voter before the promotion is committed, but logs it afterward.
            for (Node server : majority) {
                eventually()
                        .untilAsserted(() -> assertThat(first.agent().log())
                                .containsPattern("change=AddVoter\\S+ node=" + server.name()));
            }
            first.kill();
            write(majority.getFirst(), "kept");
            majority.forEach(Node::pause);
            first.copyDataFrom(isolated);
            isolated.wipe();
            first.spawn();
            write(first, "abandoned");
            majority.forEach(Node::resume);
            eventually().until(() -> !first.agent().isAlive());

            try (var choose = site.operator.follow(RECOVERY_GUIDE, TWO_HISTORIES)) {
                choose.run(first, "mv ");
                GuideSite.join(first, majority.toArray(Node[]::new));
                first.spawn();
                awaitSummary(majority.getFirst(), "another installation");
                site.finishRecovery(majority.getFirst(), 3, "s1");
                assertBatches(first, "early", "kept");

                // Stopping production isolates the host that reads the abandoned writes.
                site.cluster.kill(site.cluster.servers().subList(0, 3));
                GuideSite.replace(first, isolated);
                site.operator.fillIn(OLD_DISK, first.agent().dataDir() + ".old-*");
                site.operator.follow(RECOVERY_GUIDE, MOVE).run(isolated, "cp ");
                Files.delete(isolated.agent().dataDir().resolve("raft/diverged"));
                site.operator.follow(RECOVERY_GUIDE, LOST_QUORUM).run(isolated, "peers.json");
                assertBatches(isolated, "early", "abandoned");
                choose.run(isolated, "kv export");
            }
            assertThat(isolated.agent().directory().resolve("abandoned.json"))
                    .content()
                    .contains("batch/abandoned/");
        }
    }

    @Tag("soak")
    @Test
    void serverOfAnotherClusterJoinsWithoutItsData() throws Exception {
        try (var site = new GuideSite(Cluster.of(1).later(2))) {
            Node server = site.cluster.node("s1");
            Node stray = site.cluster.node("s2");
            stray.agent().reconfigure("bootstrap_expect", 1);
            GuideSite.join(stray);
            site.start(server);
            site.start(stray);
            write(server, "kept");
            write(stray, "discarded");
            GuideSite.put(stray, "/v1/agent/join/" + server.address(), "");
            GuideSite.join(stray, server);
            awaitSummary(server, "Two clusters share this gossip pool");

            try (var separate = site.operator.follow(RECOVERY_GUIDE, TWO_CLUSTERS)) {
                separate.run(stray, "registry leave");
            }

            site.cluster.node("s3").spawn();
            site.finishRecovery(server, 3);
            assertBatches(stray, "kept");
        }
    }

    /** Copies a stopped server's data directory, and returns the rest of that procedure. */
    private static GuideOperator.Procedure copyDisk(GuideSite site, Node from, Node to) throws Exception {
        site.operator.fillIn(OLD_DISK, from.agent().dataDir());
        GuideOperator.Procedure move = site.operator.follow(RECOVERY_GUIDE, MOVE);
        move.run(to, "cp ");
        return move;
    }

    /** Follows the first two steps of the recovery from the loss of all servers. */
    private static void startEmptyCluster(GuideSite site, Node lost, Node rebuilt) throws Exception {
        GuideSite.replace(lost, rebuilt);
        rebuilt.agent().reconfigure("bootstrap_expect", 1);
        rebuilt.spawn();
        GuideSite.awaitLeader(rebuilt);
        site.operator.useToken("");
        site.operator.follow(RECOVERY_GUIDE, ALL_LOST).run(rebuilt, "acl bootstrap");
    }

    private static Optional<Path> internalSnapshot(Node server) throws IOException {
        try (var files = Files.list(server.agent().dataDir().resolve("snapshots"))) {
            return files.filter(file -> file.toString().endsWith(".snapshot")).findAny();
        }
    }
}
