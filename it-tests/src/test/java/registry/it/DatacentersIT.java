package registry.it;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import registry.common.client.RegistryClient.Response;

/** Tests two federated datacenters that have one server each and use TLS. */
final class DatacentersIT {
    private static final Duration PATIENCE = Duration.ofSeconds(60);
    private static final String KEY = "pUqJrVyVRj5jsiYEkM/tFQYfWyJIv4s3XkvDwy7Cu5s=";
    private static final int[] FIRST = Ports.free(5);
    private static final int[] SECOND = Ports.free(5);

    @TempDir private static Path folder;
    private static AgentProcess here;
    private static AgentProcess there;

    @BeforeAll
    static void start() {
        Certificates.create(folder, "ca create");
        here = prepare("dc1", FIRST, SECOND);
        there = prepare("dc2", SECOND, FIRST);
        here.spawn();
        there.spawn();
        here.awaitReady();
        there.awaitReady();
        await().atMost(PATIENCE)
                .until(() -> get(here, "/v1/catalog/datacenters").equals("[\"dc1\",\"dc2\"]"));
    }

    private static AgentProcess prepare(String datacenter, int[] ports, int[] others) {
        Certificates.create(folder, "cert create -server -dc=" + datacenter);
        String certificate = folder.resolve(datacenter + "-server-consul-0").toString();
        return AgentProcess.agent()
                .ports(ports)
                .with("datacenter", datacenter)
                .with("node_name", datacenter + "-s1")
                .with("ui_config", Map.of("enabled", true))
                .with("translate_wan_addrs", true)
                .with("retry_join_wan", List.of("127.0.0.1:" + others[3]))
                .with("ca_file", folder.resolve("consul-agent-ca.pem").toString())
                .with("cert_file", certificate + ".pem")
                .with("key_file", certificate + "-key.pem")
                .with("verify_incoming_rpc", true)
                .with("verify_outgoing", true)
                .with("verify_server_hostname", true)
                .prepare();
    }

    @AfterAll
    static void stop() {
        here.close();
        there.close();
    }

    private static Response send(AgentProcess agent, String method, String path, String body)
            throws IOException, InterruptedException {
        return agent.client().send(method, path, body.getBytes(UTF_8), PATIENCE);
    }

    private static String get(AgentProcess agent, String path)
            throws IOException, InterruptedException {
        return send(agent, "GET", path, "").text();
    }

    @Test
    void theOtherDatacenterIsReadAndWritten() throws Exception {
        assertThat(send(here, "PUT", "/v1/kv/a?dc=dc2", "far").text()).isEqualTo("true");
        assertThat(send(here, "GET", "/v1/kv/a", "").status()).isEqualTo(404);
        Response far = send(here, "GET", "/v1/kv/a?raw&dc=dc2", "");
        assertThat(far.text()).isEqualTo("far");

        String next =
                "/v1/kv/a?raw&dc=dc2&wait=60s&index=" + far.header("X-Consul-Index").orElseThrow();
        var blocked = CompletableFuture.supplyAsync(() -> uncheckedGet(here, next));
        assertThat(send(there, "PUT", "/v1/kv/a", "changed").text()).isEqualTo("true");
        assertThat(blocked.get()).isEqualTo("changed");

        String service =
                """
                {"Datacenter":"dc2","Node":"w","Address":"10.0.0.1","Service":{"Service":"web"}}\
                """;
        assertThat(send(here, "PUT", "/v1/catalog/register", service).text()).isEqualTo("true");
        assertThat(get(here, "/v1/health/service/web")).isEqualTo("[]");
        assertThat(Dns.addresses(FIRST[1], "web.service.dc2.consul")).containsExactly("10.0.0.1 0");
        assertThat(here.cli("catalog", "nodes", "-datacenter=dc2").out()).contains("dc2-s1");
        assertThat(here.cli("status", "-datacenter=dc2").out()).contains("Cluster is healthy");
        // The command fails because it could list only the local datacenter's members.
        assertThat(here.cli("members", "-datacenter=dc2").exit()).isEqualTo(1);
        assertThat(here.cli("members", "-wan").out())
                .containsPattern("dc1-s1\\.dc1 .* alive")
                .containsPattern("dc2-s1\\.dc2 .* alive");
    }

    @Test
    void theOtherDatacenterStandsIn() throws Exception {
        String query =
                """
                {"Name":"api","Service":{"Service":"api","Failover":{"NearestN":1}}}\
                """;
        assertThat(send(here, "POST", "/v1/query", query).status()).isEqualTo(200);
        String service = "{\"Node\":\"%s\",\"Address\":\"%s\",\"Service\":{\"Service\":\"api\"}}";
        send(there, "PUT", "/v1/catalog/register", service.formatted("far", "10.2.0.1"));
        assertThat(get(here, "/v1/health/service/api?passing&dc=any")).contains("10.2.0.1");
        assertThat(get(here, "/v1/query/api/execute")).contains("\"Failovers\":1", "10.2.0.1");
        assertThat(Dns.addresses(FIRST[1], "api.service.any.consul")).containsExactly("10.2.0.1 0");
        assertThat(Dns.addresses(FIRST[1], "api.query.consul")).containsExactly("10.2.0.1 0");

        send(here, "PUT", "/v1/catalog/register", service.formatted("near", "10.1.0.1"));
        assertThat(get(here, "/v1/health/service/api?passing&dc=any")).contains("10.1.0.1");
    }

    @Test
    void theWebPageShowsTheOtherDatacenter() throws Exception {
        Browser.assumeInstalled();
        send(there, "PUT", "/v1/kv/page", "x");
        try (var browser = new Browser(Files.createDirectory(folder.resolve("browser")))) {
            browser.open("http://" + here.http() + "/ui/#/kv");
            browser.awaitTrue("document.querySelector('header select')?.value === 'dc1'");
            browser.value(
                    """
                    (() => {
                        const choice = document.querySelector('header select');
                        choice.value = 'dc2';
                        choice.dispatchEvent(new Event('change', {bubbles: true}));
                    })()\
                    """);
            browser.awaitText("main", "page");
        }
    }

    private static String uncheckedGet(AgentProcess agent, String path) {
        try {
            return get(agent, path);
        } catch (IOException | InterruptedException e) {
            throw new IllegalStateException(e);
        }
    }

    /** Uses gossip encryption without TLS. The datacenters start with different keys. */
    @Test
    void datacentersMeetWithACommonKey() throws Exception {
        int[] first = Ports.free(5);
        int[] second = Ports.free(5);
        try (var one = sealed("dc1", KEY, first, second);
                var two = sealed("dc2", "i0P+gFTkLPg0h53eNYjydg==", second, first)) {
            one.spawn();
            two.spawn();
            one.awaitReady();
            await().atMost(PATIENCE)
                    .until(() ->
                            get(one, "/v1/catalog/nodes?dc=dc2")
                                    .contains("registry keyring -install=KEY"));
            assertThat(two.cli("keyring", "-install=" + KEY).exit()).isZero();
            await().atMost(PATIENCE)
                    .until(() -> get(one, "/v1/catalog/nodes?dc=dc2").contains("\"dc2-s1\""));
            assertThat(two.cli("keyring", "-remove=" + KEY).exit()).isZero();
            await().atMost(PATIENCE)
                    .until(() ->
                            get(one, "/v1/catalog/nodes?dc=dc2")
                                    .contains("registry keyring -install=KEY"));
        }
    }

    private static AgentProcess sealed(String datacenter, String key, int[] ports, int[] others) {
        return AgentProcess.agent()
                .ports(ports)
                .with("datacenter", datacenter)
                .with("node_name", datacenter + "-s1")
                .with("retry_join_wan", List.of("127.0.0.1:" + others[3]))
                .with("encrypt", key)
                .prepare();
    }

    @Test
    void snapshotsComeFromTheOtherDatacenter() throws Exception {
        String file = folder.resolve("far.snap").toString();
        assertThat(here.cli("snapshot", "save", "-datacenter=dc2", file).out())
                .contains("Saved and verified snapshot");
        assertThat(here.cli("snapshot", "inspect", file).exit()).isZero();
        assertThat(send(here, "PUT", "/v1/snapshot?dc=unknown", "no archive").text())
                .isEqualTo("No path to datacenter");
    }
}
