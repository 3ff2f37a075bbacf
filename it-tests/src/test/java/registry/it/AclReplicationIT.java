package registry.it;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import registry.common.client.RegistryClient;
import registry.common.client.RegistryClient.Response;

/**
 * Tests ACL replication to a secondary datacenter in three situations: the primary datacenter is
 * running, it is down, and it has lost its data and been bootstrapped again.
 */
final class AclReplicationIT {
    private static final String ROOT = "aaaaaaaa-1111-2222-3333-444444444444";
    private static final String APP = "bbbbbbbb-1111-2222-3333-444444444444";
    private static final Duration TIMEOUT = Duration.ofSeconds(60);

    @TempDir private Path directory;

    private static AgentProcess prepare(
            String datacenter, int[] ports, int[] others, Path dataDir, String token) {
        return AgentProcess.agent()
                .ports(ports)
                .dataDir(dataDir)
                .with("datacenter", datacenter)
                .with("node_name", datacenter + "-s1")
                .with("primary_datacenter", "dc1")
                .with("retry_join_wan", List.of("127.0.0.1:" + others[3]))
                .with("encrypt", "pUqJrVyVRj5jsiYEkM/tFQYfWyJIv4s3XkvDwy7Cu5s=")
                .denyByDefault(token, ROOT)
                .prepare();
    }

    private static Response send(
            AgentProcess agent, String secret, String method, String path, String body)
            throws IOException, InterruptedException {
        try (var client = new RegistryClient(agent.client().agent(), secret)) {
            return client.send(method, path, body.getBytes(UTF_8), TIMEOUT);
        }
    }

    @Test
    void enforcesReplicatedTokensWhenPrimaryFailsOrLosesItsData() throws Exception {
        int[] first = Ports.free(5);
        int[] second = Ports.free(5);
        Path dataDir = Files.createDirectory(directory.resolve("first"));
        try (var primary = prepare("dc1", first, second, dataDir, "initial_management");
                var secondary =
                        prepare("dc2", second, first, directory.resolve("second"), "replication")) {
            // Skew the clocks of the two datacenters by more than the token's TTL.
            FakeWallClock.open()
                    .ifPresent(clock -> {
                        clock.setOffset(Duration.ofHours(5));
                        clock.environment().forEach(secondary::environment);
                    });
            primary.restart();
            secondary.spawn();
            String policy =
                    """
                    {"Name": "app", "Rules": "key_prefix \\"\\" { policy = \\"write\\" }"}\
                    """;
            assertThat(send(primary, ROOT, "PUT", "/v1/acl/policy", policy).status())
                    .isEqualTo(200);
            String token =
                    """
                    {"SecretID": "%s", "Policies": [{"Name": "app"}], "ExpirationTTL": "30m"}\
                    """
                            .formatted(APP);
            assertThat(send(primary, ROOT, "PUT", "/v1/acl/token", token).status()).isEqualTo(200);
            await().atMost(TIMEOUT)
                    .ignoreExceptions()
                    .until(() -> send(secondary, APP, "PUT", "/v1/kv/a", "x").status() == 200);
            // The replicator records the successful sync after it has applied the token.
            String synced = "Replicating from dc1. The last successful sync was \\d\\d? s ago";
            await().atMost(TIMEOUT)
                    .untilAsserted(() ->
                            assertThat(cli(secondary, "acl", "replication"))
                                    .containsPattern(synced));
            Response written =
                    send(secondary, ROOT, "PUT", "/v1/acl/policy", "{\"Name\": \"new\"}");
            assertThat(written.status()).isEqualTo(200);
            assertThat(send(primary, ROOT, "GET", "/v1/acl/policy/name/new", "").status())
                    .isEqualTo(200);

            assertThat(secondary.log())
                    .contains("primary_datacenter is set without verify_server_hostname");

            primary.kill();
            await().atMost(TIMEOUT).until(() -> status(secondary).contains("LastErrorMessage"));
            // Unknown tokens must be denied while the primary datacenter is down. Consul differs
            // here: it grants every permission to the first request that presents an unknown
            // secret ID.
            assertThat(send(secondary, "made up", "PUT", "/v1/kv/a", "y").status()).isEqualTo(403);
            assertThat(send(secondary, "made up", "GET", "/v1/kv/a", "").status()).isEqualTo(403);
            String service = "{\"Node\": \"w\", \"Address\": \"10.0.0.1\"}";
            assertThat(send(secondary, "made up", "PUT", "/v1/catalog/register", service).status())
                    .isEqualTo(403);
            assertThat(send(secondary, APP, "GET", "/v1/kv/a?raw", "").text()).isEqualTo("x");
            Response rejected = send(secondary, ROOT, "PUT", "/v1/acl/policy", policy);
            assertThat(rejected.status()).isEqualTo(500);
            assertThat(rejected.text())
                    .contains("failed to forward ACL write to primary datacenter dc1");

            // The primary restarts without its data.
            Files.move(dataDir, directory.resolve("lost"));
            primary.restart();
            await().atMost(TIMEOUT).until(() -> status(secondary).contains("was recreated"));
            assertThat(send(secondary, APP, "GET", "/v1/kv/a?raw", "").text()).isEqualTo("x");
            cli(secondary, "acl", "replication", "-accept");
            await().atMost(TIMEOUT)
                    .until(() -> send(secondary, APP, "GET", "/v1/kv/a", "").status() == 403);
        }
    }

    private static String status(AgentProcess agent) throws IOException, InterruptedException {
        return send(agent, "", "GET", "/v1/acl/replication", "").text();
    }

    private static String cli(AgentProcess agent, String... args) {
        String[] all = List.of(args).toArray(new String[args.length + 1]);
        all[args.length] = "-token=" + ROOT;
        Launcher.Result result = agent.cli(all);
        assertThat(result.exit()).as(result.err()).isZero();
        return result.out();
    }
}
