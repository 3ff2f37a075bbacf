package registry.it.guides;

import static org.assertj.core.api.Assertions.assertThat;
import static registry.it.guides.GuideSite.BACKUP_GUIDE;
import static registry.it.guides.GuideSite.RECOVERY_GUIDE;
import static registry.it.guides.GuideSite.TOKEN;
import static registry.it.guides.GuideSite.assertBatches;
import static registry.it.guides.GuideSite.eventually;
import static registry.it.guides.GuideSite.get;
import static registry.it.guides.GuideSite.raftStat;
import static registry.it.guides.GuideSite.write;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;
import org.junit.jupiter.api.parallel.Execution;
import org.junit.jupiter.api.parallel.ExecutionMode;
import registry.api.json.Json;
import registry.common.hcl.HclParser;
import registry.it.fixture.Cluster;
import registry.it.fixture.Node;
import registry.it.fixture.NodeLogs;
import registry.testsupport.RequiresPrograms;
import tools.jackson.databind.node.ObjectNode;

/** Follows the procedures that save a backup and restore it. */
@ExtendWith(NodeLogs.class)
@Execution(ExecutionMode.CONCURRENT)
final class BackupGuideIT {
    private static final String SAVE = "Save a snapshot";
    private static final String SCHEDULE = "Schedule snapshots";
    private static final String TELL_APART = "Tell the snapshots of different clusters apart";
    private static final String RESTORE = "Restore a snapshot";
    private static final String DECODE = "Recover individual keys";
    private static final String NIGHTLY = "Save and verify a snapshot every night";
    private static final int RETAIN = 2;

    @Test
    void everyProcedureHasATest() throws IOException {
        assertThat(GuideOperator.blocksByHeading(BACKUP_GUIDE))
                .containsOnlyKeys(SAVE, SCHEDULE, TELL_APART, RESTORE, DECODE, NIGHTLY);
    }

    @Test
    @RequiresPrograms("jq")
    void manualAndNightlySnapshotsRestoreExactlyTheEarlierWrites() throws Exception {
        try (var site = new GuideSite(Cluster.of(1))) {
            GuideOperator operator = site.operator;
            Node server = site.cluster.node("s1");
            Path home = server.agent().directory();
            site.start(server);
            String clusterId = raftStat(server, "cluster_id");
            write(server, "saved");
            GuideSite.put(server, "/v1/kv/known", "old");
            server.put("/v1/kv/binary?flags=42", new byte[] {0, -1, '\n'});
            server.put("/v1/kv/empty", "");
            try (var save = operator.follow(BACKUP_GUIDE, SAVE)) {
                assertThat(save.run(server, "snapshot save")).containsPattern("Cluster +" + clusterId);
            }
            write(server, "nightly");
            try (var nightly = operator.follow(BACKUP_GUIDE, NIGHTLY)) {
                nightly.run(server, "echo \"$CONSUL_HTTP_TOKEN\"");
                operator.useToken("");
                nightly.run(server, "#!/bin/sh");
                assertThat(nightly.run(server, "cron.daily")).isEmpty();
                operator.useToken(TOKEN);
            }
            write(server, "latest");
            GuideSite.put(server, "/v1/kv/known", "new");

            try (var restore = operator.follow(BACKUP_GUIDE, RESTORE)) {
                assertThat(restore.run(server, "snapshot restore")).contains("Restored snapshot");
                GuideSite.awaitSummary(server, "\"Problems\":[]");
                operator.fillIn("KEY", "known");
                assertThat(restore.run(server, "kv get")).endsWith("old\n");
            }
            assertBatches(server, "saved");
            recoverKeys(operator, server);
            Path nightly =
                    snapshots(home.resolve("var/backups/registry"), clusterId).getFirst();
            assertThat(server.client().upload("/v1/snapshot", nightly).isOk()).isTrue();
            assertBatches(server, "saved", "nightly");
            Path undo = home.resolve("before-restore.snap");
            assertThat(server.client().upload("/v1/snapshot", undo).isOk()).isTrue();
            assertBatches(server, "saved", "nightly", "latest");
            assertThat(raftStat(server, "cluster_id")).isEqualTo(clusterId);
            site.finishRecovery(server, 1);
        }
    }

    private static void recoverKeys(GuideOperator operator, Node server) throws Exception {
        try (var recover = operator.follow(BACKUP_GUIDE, DECODE)) {
            assertThat(recover.run(server, "base64")).isEqualTo("old");
            for (String key : List.of("binary", "empty", "unsaved")) {
                server.put("/v1/kv/" + key, "new");
                operator.fillIn("KEY", key);
                recover.run(server, "kv import");
            }
        }
        assertThat(server.get("/v1/kv/binary?raw").body()).containsExactly(0, -1, '\n');
        assertThat(server.getJson("/v1/kv/binary").at("/0/Flags").asInt()).isEqualTo(42);
        assertThat(server.get("/v1/kv/empty?raw").body()).isEmpty();
        assertThat(server.get("/v1/kv/unsaved?raw").text()).isEqualTo("new");
    }

    @Test
    void scheduledSnapshotsSurviveTheLossOfAllServersAndRestoreTheCluster() throws Exception {
        try (var site = new GuideSite(Cluster.of(1).later(1).clients(1))) {
            GuideOperator operator = site.operator;
            Node lost = site.cluster.node("s1");
            Node rebuilt = site.cluster.node("s2");
            Node client = site.cluster.node("c1");
            Path directory = lost.agent().directory().resolve("snapshots");
            Path bucket = Files.createDirectory(lost.agent().directory().resolve("bucket"));
            operator.fillIn("/var/lib/registry-snapshots", directory);
            schedule(operator, bucket, lost, rebuilt);
            site.start(lost, client);
            rebuilt.agent().reconfigure("acl", GuideSite.aclWithDefaultToken(lost));
            String oldId = raftStat(lost, "cluster_id");
            write(lost, "saved");
            GuideSite.put(client, "/v1/agent/service/register", "{\"Name\": \"web\"}");
            // One snapshot may have started before the write, and the last may be incomplete.
            awaitUploads(bucket, oldId, 3);
            List<Path> uploads = snapshots(bucket, oldId);
            Path backup = uploads.get(uploads.size() - 2);
            write(lost, "lost");
            lost.kill();
            List<Path> oldFiles = snapshots(directory, oldId);
            assertThat(oldFiles).hasSizeBetween(RETAIN, RETAIN + 1);

            GuideSite.replace(lost, rebuilt);
            rebuilt.agent().reconfigure("bootstrap_expect", 1);
            rebuilt.spawn();
            GuideSite.awaitLeader(rebuilt);
            Files.copy(backup, rebuilt.agent().directory().resolve("backup.snap"));
            try (var recover = operator.follow(RECOVERY_GUIDE, RecoveryGuideIT.ALL_LOST)) {
                operator.useToken("");
                recover.run(rebuilt, "acl bootstrap");
                recover.run(rebuilt, "snapshot restore");
                operator.useToken(TOKEN);
                GuideSite.join(client, rebuilt);
                recover.run(client, "systemctl restart");
            }

            assertBatches(client, "saved");
            site.finishRecovery(rebuilt, 1);
            assertThat(get(rebuilt, "/v1/health/service/web?passing").text()).contains("\"c1\"");
            String newId = raftStat(rebuilt, "cluster_id");
            awaitUploads(bucket, newId, RETAIN + 1);
            eventually().until(() -> snapshots(directory, newId).size() == RETAIN);
            assertThat(snapshots(directory, oldId)).isEqualTo(oldFiles);
            try (var tellApart = operator.follow(BACKUP_GUIDE, TELL_APART)) {
                // A file can be pruned while ls runs.
                eventually()
                        .untilAsserted(() -> assertThat(tellApart.run(rebuilt, "ls -l"))
                                .contains("cluster_id = " + newId, oldId + ".snap"));
                operator.fillIn("OLD_CLUSTER_ID", oldId);
                tellApart.run(rebuilt, "rm ");
            }
            assertThat(snapshots(directory, oldId)).isEmpty();
            assertThat(snapshots(directory, newId)).isNotEmpty();
        }
    }

    /** Applies the guide's configuration, with a short interval and a directory as the bucket. */
    private static void schedule(GuideOperator operator, Path bucket, Node... servers) throws Exception {
        operator.fillIn("\"1h\"", "\"1s\"");
        operator.fillIn("= 30", "= " + RETAIN);
        operator.fillIn("aws s3 cp", "cp");
        operator.fillIn("s3://backups/", bucket);
        try (var schedule = operator.follow(BACKUP_GUIDE, SCHEDULE)) {
            ObjectNode settings = Json.mapper().createObjectNode();
            for (String fragment : List.of("local_storage", "command")) {
                String hcl = operator.localize(servers[0], schedule.block(fragment));
                HclParser.parse(hcl).findParent(fragment).forEachEntry(settings::set);
            }
            for (Node server : servers) {
                server.agent().reconfigure("snapshot_agent", settings);
            }
        }
    }

    private static void awaitUploads(Path bucket, String clusterId, int more) throws IOException {
        int expected = snapshots(bucket, clusterId).size() + more;
        eventually().until(() -> snapshots(bucket, clusterId).size() >= expected);
    }

    private static List<Path> snapshots(Path directory, String clusterId) throws IOException {
        try (var files = Files.list(directory)) {
            return files.filter(file -> file.toString().contains(clusterId))
                    .sorted()
                    .toList();
        }
    }
}
