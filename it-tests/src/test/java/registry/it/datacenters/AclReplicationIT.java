package registry.it.datacenters;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;
import static registry.testsupport.Waits.WAIT_TIMEOUT;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import registry.api.json.Json;
import registry.common.client.RegistryClient.Response;
import registry.it.fixture.AgentPorts;
import registry.it.fixture.AgentProcess;
import registry.it.fixture.FakeWallClock;
import registry.it.fixture.Launcher;
import tools.jackson.databind.JsonNode;

/**
 * Tests ACL replication to a secondary datacenter while the primary datacenter fails, is rebuilt, is restored or is
 * replaced.
 */
final class AclReplicationIT {
    private static final String ROOT = "aaaaaaaa-1111-2222-3333-444444444444";
    private static final String APP = "bbbbbbbb-1111-2222-3333-444444444444";

    @TempDir
    private Path directory;

    private static AgentProcess prepare(
            String datacenter, AgentPorts ports, AgentPorts others, Path dataDir, String token) {
        return AgentProcess.agent()
                .ports(ports)
                .dataDir(dataDir)
                .with("datacenter", datacenter)
                .with("node_name", datacenter + "-s1")
                .with("primary_datacenter", "dc1")
                .with("retry_join_wan", List.of("127.0.0.1:" + others.rpc()))
                .with("retry_interval_wan", "1s")
                .with("encrypt", "pUqJrVyVRj5jsiYEkM/tFQYfWyJIv4s3XkvDwy7Cu5s=")
                .denyByDefault(token, ROOT)
                .prepare();
    }

    /** A datacenter becomes such a secondary if it is renamed without its primary_datacenter. */
    @Test
    void secondaryWithoutJoinListRejectsBootstrapAndReportsThatItReplicatesNothing() throws Exception {
        try (var server = AgentProcess.agent()
                .with("primary_datacenter", "dc1")
                .denyByDefault("initial_management", ROOT)
                .start()) {
            awaitText(server, "/v1/acl/token/self", ROOT);
            server.kill();
            server.reconfigure("datacenter", "dc2");
            server.restart();

            assertThat(server.sendAs("", "PUT", "/v1/acl/bootstrap", "").text())
                    .contains("ACLs must be bootstrapped in the primary datacenter dc1");
            awaitText(server, "/v1/acl/replication", "retry_join_wan is not set");
            awaitText(server, "/v1/health/summary", "replicates nothing");
            assertThat(run(server, "status").out())
                    .containsIgnoringWhitespaces("replicates nothing from primary datacenter dc1");

            server.kill();
            server.reconfigure("primary_datacenter", "dc2");
            server.restart();
            assertThat(server.sendAs(ROOT, "PUT", "/v1/acl/token", "{}").status())
                    .isEqualTo(200);
        }
    }

    @Test
    void enforcesReplicatedTokensWhenPrimaryFailsOrLosesItsData() throws Exception {
        AgentPorts first = AgentPorts.free();
        AgentPorts second = AgentPorts.free();
        Path dataDir = Files.createDirectory(directory.resolve("first"));
        try (var primary = prepare("dc1", first, second, dataDir, "initial_management");
                var secondary = prepare("dc2", second, first, directory.resolve("second"), "replication")) {
            // Skew the clocks of the two datacenters by less than the token's TTL.
            FakeWallClock clock = FakeWallClock.open();
            clock.setOffset(Duration.ofHours(5));
            clock.environment().forEach(secondary::environment);
            primary.restart();
            secondary.spawn();
            String policy = """
                    {"Name": "app", "Rules": "key_prefix \\"\\" { policy = \\"write\\" }"}\
                    """;
            assertThat(primary.sendAs(ROOT, "PUT", "/v1/acl/policy", policy).status())
                    .isEqualTo(200);
            String token = """
                    {"SecretID": "%s", "Policies": [{"Name": "app"}], "ExpirationTTL": "6h"}\
                    """.formatted(APP);
            assertThat(primary.sendAs(ROOT, "PUT", "/v1/acl/token", token).status())
                    .isEqualTo(200);
            await().ignoreExceptions()
                    .until(() -> secondary.sendAs(APP, "PUT", "/v1/kv/a", "x").status() == 200);
            // The replicator records the successful sync after it has applied the token.
            String synced = "Replicating from dc1. The last successful sync was \\d\\d? s ago";
            await().untilAsserted(() ->
                    assertThat(cli(secondary, "acl", "replication")).containsPattern(synced));
            Response written = secondary.sendAs(ROOT, "PUT", "/v1/acl/policy", "{\"Name\": \"new\"}");
            assertThat(written.status()).isEqualTo(200);
            assertThat(primary.sendAs(ROOT, "GET", "/v1/acl/policy/name/new", "")
                            .status())
                    .isEqualTo(200);

            assertThat(secondary.log()).contains("primary_datacenter is set without verify_server_hostname");

            primary.kill();
            await().until(() -> status(secondary).contains("LastErrorMessage"));
            // Unknown tokens must be denied while the primary datacenter is down. Consul differs here: it grants every
            // permission to the first request that presents an unknown secret ID.
            assertThat(secondary.sendAs("made up", "PUT", "/v1/kv/a", "y").status())
                    .isEqualTo(403);
            assertThat(secondary.sendAs("made up", "GET", "/v1/kv/a", "").status())
                    .isEqualTo(403);
            String service = "{\"Node\": \"w\", \"Address\": \"10.0.0.1\"}";
            assertThat(secondary
                            .sendAs("made up", "PUT", "/v1/catalog/register", service)
                            .status())
                    .isEqualTo(403);
            assertThat(secondary.sendAs(APP, "GET", "/v1/kv/a?raw", "").text()).isEqualTo("x");
            Response rejected = secondary.sendAs(ROOT, "PUT", "/v1/acl/policy", policy);
            assertThat(rejected.status()).isEqualTo(500);
            assertThat(rejected.text()).contains("failed to forward ACL write to primary datacenter dc1");

            // The primary restarts without its data.
            Files.move(dataDir, directory.resolve("lost"));
            primary.restart();
            await().until(() -> status(secondary).contains("was recreated"));
            assertThat(secondary.sendAs(APP, "GET", "/v1/kv/a?raw", "").text()).isEqualTo("x");
            cli(secondary, "acl", "replication", "-accept");
            await().until(() -> secondary.sendAs(APP, "GET", "/v1/kv/a", "").status() == 403);
        }
    }

    @Test
    void replicatesRevocationsAfterPrimaryIsRestoredRecoveredAndReplaced() throws Exception {
        AgentPorts first = AgentPorts.free();
        AgentPorts second = AgentPorts.free();
        Path dataDir = directory.resolve("first");
        String snapshot = directory.resolve("old.snap").toString();
        try (var primary = prepare("dc1", first, second, dataDir, "initial_management");
                var secondary = prepare("dc2", second, first, directory.resolve("second"), "replication");
                var successor =
                        prepare("dc1", AgentPorts.free(), second, directory.resolve("third"), "initial_management")) {
            secondary.spawn();
            primary.restart();
            JsonNode old = createToken(primary, secondary);
            cli(primary, "snapshot", "save", snapshot);
            revoke(primary, secondary, old);
            JsonNode newer = createToken(primary, secondary);

            // An old snapshot is restored into the running cluster.
            Launcher.Result restore = run(primary, "snapshot", "restore", snapshot);
            awaitStatus(secondary, old, 200);
            awaitStatus(secondary, newer, 403);
            assertThat(restore.err()).contains("revoked");
            revoke(primary, secondary, old);

            // The cluster is recovered with peers.json.
            primary.kill();
            Files.writeString(
                    Files.createDirectories(dataDir.resolve("raft")).resolve("peers.json"),
                    "[{\"address\": \"127.0.0.1:%d\"}]".formatted(first.rpc()));
            primary.restart();
            assertThat(primary.log()).contains("recovered from peers.json");
            revoke(primary, secondary, createToken(primary, secondary));

            // The snapshot is restored into a new cluster, whose indexes are lower.
            primary.kill();
            Files.move(dataDir, directory.resolve("lost"));
            primary.restart();
            await().until(() -> status(secondary).contains("was recreated"));
            cli(primary, "snapshot", "restore", snapshot);
            awaitStatus(secondary, old, 200);

            // The only server in the secondary's retry_join_wan is replaced.
            successor.reconfigure("node_name", "dc1-s2");
            successor.reconfigure("bootstrap_expect", 0);
            successor.reconfigure("retry_join", List.of("127.0.0.1:" + first.gossip()));
            successor.restart();
            awaitText(secondary, "/v1/agent/members?wan=1", "dc1-s2");
            cli(primary, "leave");
            primary.awaitExit(WAIT_TIMEOUT);
            awaitText(secondary, "/v1/health/summary", "no response from 127.0.0.1:" + first.rpc());
            revoke(successor, secondary, old);
        }
    }

    private static JsonNode createToken(AgentProcess primary, AgentProcess secondary) throws Exception {
        JsonNode token =
                Json.tree(primary.sendAs(ROOT, "PUT", "/v1/acl/token", "{}").body());
        awaitStatus(secondary, token, 200);
        return token;
    }

    private static void revoke(AgentProcess primary, AgentProcess secondary, JsonNode token) throws Exception {
        String path = "/v1/acl/token/" + token.path("AccessorID").asString();
        assertThat(primary.sendAs(ROOT, "DELETE", path, "").text()).isEqualTo("true");
        awaitStatus(secondary, token, 403);
    }

    private static void awaitStatus(AgentProcess agent, JsonNode token, int expected) {
        String secret = token.path("SecretID").asString();
        await().ignoreExceptions()
                .until(
                        () -> agent.sendAs(secret, "GET", "/v1/acl/token/self", "")
                                .status(),
                        status -> status == expected);
    }

    private static void awaitText(AgentProcess agent, String path, String text) {
        await().untilAsserted(() ->
                assertThat(agent.sendAs(ROOT, "GET", path, "").text()).contains(text));
    }

    private static String status(AgentProcess agent) throws IOException, InterruptedException {
        return agent.sendAs("", "GET", "/v1/acl/replication", "").text();
    }

    private static Launcher.Result run(AgentProcess agent, String... args) {
        return Launcher.run(
                Stream.concat(Stream.of(Launcher.registry().toString()), Stream.of(args))
                        .toList(),
                Map.of("CONSUL_HTTP_ADDR", agent.http(), "CONSUL_HTTP_TOKEN", ROOT),
                "");
    }

    private static String cli(AgentProcess agent, String... args) {
        Launcher.Result result = run(agent, args);
        assertThat(result.exit()).as(result.err()).isZero();
        return result.out();
    }
}
