package registry.it.datacenters;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import com.sun.net.httpserver.HttpServer;
import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import registry.common.client.RegistryClient.Response;
import registry.it.fixture.AgentPorts;
import registry.it.fixture.AgentProcess;
import registry.it.fixture.Browser;
import registry.it.fixture.Certificates;
import registry.it.fixture.Dns;
import registry.it.fixture.Launcher;
import registry.it.fixture.Ports;
import registry.it.fixture.SteadyLoad;
import registry.testsupport.RequiresPrograms;

/** Tests two federated datacenters that have one server each. Most tests share a pair of servers that use TLS. */
final class DatacentersIT {
    private static final String KEY = "pUqJrVyVRj5jsiYEkM/tFQYfWyJIv4s3XkvDwy7Cu5s=";
    private static final AgentPorts DC1_PORTS = AgentPorts.free();
    private static final AgentPorts DC2_PORTS = AgentPorts.free();

    @TempDir
    private static Path directory;

    private static AgentProcess dc1;
    private static AgentProcess dc2;

    @BeforeAll
    static void start() {
        Certificates.create(directory, "ca create");
        dc1 = prepare("dc1", DC1_PORTS, DC2_PORTS);
        dc2 = prepare("dc2", DC2_PORTS, DC1_PORTS);
        dc1.spawn();
        dc2.spawn();
        dc1.awaitReady();
        dc2.awaitReady();
        await().until(() -> dc1.get("/v1/catalog/datacenters").text().equals("[\"dc1\",\"dc2\"]"));
    }

    private static AgentProcess prepare(String datacenter, AgentPorts ports, AgentPorts others) {
        Certificates.create(directory, "cert create -server -dc=" + datacenter);
        String certificate = directory.resolve(datacenter + "-server-consul-0").toString();
        return AgentProcess.agent()
                .ports(ports)
                .with("datacenter", datacenter)
                .with("node_name", datacenter + "-s1")
                .with("ui_config", Map.of("enabled", true))
                .with("translate_wan_addrs", true)
                .with("retry_join_wan", List.of("127.0.0.1:" + others.rpc()))
                .with("ca_file", directory.resolve("consul-agent-ca.pem").toString())
                .with("cert_file", certificate + ".pem")
                .with("key_file", certificate + "-key.pem")
                .with("verify_incoming_rpc", true)
                .with("verify_outgoing", true)
                .with("verify_server_hostname", true)
                .prepare();
    }

    @AfterAll
    static void stop() {
        dc1.close();
        dc2.close();
    }

    @Test
    void forwardsReadsAndWritesToRemoteDatacenter() throws Exception {
        assertThat(dc1.send("PUT", "/v1/kv/a?dc=dc2", "far").text()).isEqualTo("true");
        assertThat(dc1.send("GET", "/v1/kv/a", "").status()).isEqualTo(404);
        Response remote = dc1.send("GET", "/v1/kv/a?raw&dc=dc2", "");
        assertThat(remote.text()).isEqualTo("far");

        String next = "/v1/kv/a?raw&dc=dc2&wait=60s&index="
                + remote.header("X-Consul-Index").orElseThrow();
        var blocked = CompletableFuture.supplyAsync(() -> uncheckedGet(dc1, next));
        assertThat(dc2.send("PUT", "/v1/kv/a", "changed").text()).isEqualTo("true");
        assertThat(blocked.get()).isEqualTo("changed");

        String service = """
                {"Datacenter":"dc2","Node":"w","Address":"10.0.0.1","Service":{"Service":"web"}}\
                """;
        assertThat(dc1.send("PUT", "/v1/catalog/register", service).text()).isEqualTo("true");
        assertThat(dc1.get("/v1/health/service/web").text()).isEqualTo("[]");
        assertThat(Dns.addresses(DC1_PORTS.dns(), "web.service.dc2.consul")).containsExactly("10.0.0.1 0");
        assertThat(dc1.cli("catalog", "nodes", "-datacenter=dc2").out()).contains("dc2-s1");
        assertThat(dc1.cli("status", "-datacenter=dc2").out()).contains("Cluster is healthy");
        // The command must fail, because an agent cannot list the LAN members of another datacenter.
        assertThat(dc1.cli("members", "-datacenter=dc2").exit()).isEqualTo(1);
        assertThat(dc1.cli("members", "-wan").out())
                .containsPattern("dc1-s1\\.dc1 .* alive")
                .containsPattern("dc2-s1\\.dc2 .* alive");
    }

    @Test
    void failsOverToRemoteDatacenter() throws Exception {
        String query = """
                {"Name":"api","Service":{"Service":"api","Failover":{"NearestN":1}}}\
                """;
        assertThat(dc1.send("POST", "/v1/query", query).status()).isEqualTo(200);
        String service = "{\"Node\":\"%s\",\"Address\":\"%s\",\"Service\":{\"Service\":\"api\"}}";
        dc2.send("PUT", "/v1/catalog/register", service.formatted("far", "10.2.0.1"));
        assertThat(dc1.get("/v1/health/service/api?passing&dc=any").text()).contains("10.2.0.1");
        assertThat(dc1.get("/v1/query/api/execute").text()).contains("\"Failovers\":1", "10.2.0.1");
        assertThat(Dns.addresses(DC1_PORTS.dns(), "api.service.any.consul")).containsExactly("10.2.0.1 0");
        assertThat(Dns.addresses(DC1_PORTS.dns(), "api.query.consul")).containsExactly("10.2.0.1 0");

        dc1.send("PUT", "/v1/catalog/register", service.formatted("near", "10.1.0.1"));
        assertThat(dc1.get("/v1/health/service/api?passing&dc=any").text()).contains("10.1.0.1");
    }

    @Test
    @RequiresPrograms("haproxy")
    void haproxyFailsOverToRemoteDatacenterWithoutFailedRequests(@TempDir Path files) throws Exception {
        int port = Ports.free();
        String config = """
                agents: http://%s
                data_dir: haproxy
                haproxy: {config: haproxy/haproxy.cfg, socket: haproxy/admin.sock}
                services:
                  shop: {bind: "127.0.0.1:%d", backup: dc2}
                """.formatted(dc1.http(), port);
        Path configFile = Files.writeString(files.resolve("haproxy.yaml"), config);
        HttpServer near = startShop(dc1, "near");
        HttpServer far = startShop(dc2, "far");
        Process controller = Launcher.startRegistryHaproxy(configFile, files.resolve("log"));
        try {
            List<String> status = List.of(Launcher.registryHaproxy().toString(), "status", "-config=" + configFile);
            await().untilAsserted(
                            () -> assertThat(Launcher.run(status, Map.of(), "").all())
                                    .containsPattern(":" + near.getAddress().getPort() + " .* up ")
                                    .containsPattern(":" + far.getAddress().getPort() + " .* up "));
            long start = System.nanoTime();
            try (var load = new SteadyLoad(port, /* perSecond= */ 50)) {
                await().until(() -> load.hasSeen("near", start));
                assertThat(load.hasSeen("far", start))
                        .as("backup used too early")
                        .isFalse();

                near.stop(0);
                int sentBeforeStop = load.sent();
                await().until(() ->
                        dc1.getJson("/v1/health/service/shop?passing").isEmpty());
                long critical = System.nanoTime();
                await().until(() -> load.hasSeen("far", critical));
                load.stop();
                assertThat(load.failuresAfter(sentBeforeStop)).isEmpty();
            }
        } finally {
            controller.destroy();
            controller.waitFor();
            // Another test expects dc2 to be healthy.
            dc2.put("/v1/agent/service/deregister/shop", "");
            near.stop(0);
            far.stop(0);
        }
    }

    /** Starts and registers an instance of the service "shop" that responds with {@code body}. */
    private static HttpServer startShop(AgentProcess agent, String body) throws Exception {
        var server = HttpServer.create(new InetSocketAddress(InetAddress.getLoopbackAddress(), 0), 0);
        server.createContext("/", exchange -> {
            exchange.sendResponseHeaders(200, body.length());
            exchange.getResponseBody().write(body.getBytes(UTF_8));
            exchange.close();
        });
        server.start();
        String service = """
                {"Name":"shop","Port":%1$d,"Check":{"HTTP":"http://127.0.0.1:%1$d","Interval":"1s"}}\
                """;
        agent.put(
                "/v1/agent/service/register",
                service.formatted(server.getAddress().getPort()));
        return server;
    }

    @Test
    void translatesQueryResultOnlyForAgentInAnotherDatacenter() throws Exception {
        String query = """
                {"Name":"db","Service":{"Service":"db","Failover":{"Datacenters":["dc1"]}}}\
                """;
        String service = """
                {"Node":"db1","Address":"10.1.0.2","TaggedAddresses":{"wan":"192.0.2.1"},
                 "Service":{"Service":"db"}}\
                """;
        assertThat(dc2.send("POST", "/v1/query", query).status()).isEqualTo(200);
        assertThat(dc1.send("PUT", "/v1/catalog/register", service).status()).isEqualTo(200);

        await().untilAsserted(
                        () -> assertThat(dc2.get("/v1/query/db/execute").text()).contains("\"Address\":\"192.0.2.1\""));
        assertThat(dc1.get("/v1/query/db/execute?dc=dc2").text()).contains("\"Address\":\"10.1.0.2\"");
    }

    @Test
    void webUiShowsRemoteDatacenter() throws Exception {
        Browser.assumeInstalled();
        dc2.send("PUT", "/v1/kv/page", "x");
        try (var browser = new Browser(Files.createDirectory(directory.resolve("browser")))) {
            browser.open("http://" + dc1.http() + "/ui/#/kv");
            browser.awaitTrue("document.querySelector('header select')?.value === 'dc1'");
            browser.value("""
                    (() => {
                        const choice = document.querySelector('header select');
                        choice.value = 'dc2';
                        choice.dispatchEvent(new Event('change', {bubbles: true}));
                    })()\
                    """);
            browser.awaitText("main", "page");
            try (Browser tab = browser.newTab()) {
                tab.open(browser.value("document.querySelector('[aria-current]').href")
                        .asString());
                tab.awaitText("main", "page");
            }
        }
    }

    private static String uncheckedGet(AgentProcess agent, String path) {
        try {
            return agent.get(path).text();
        } catch (IOException | InterruptedException e) {
            throw new IllegalStateException(e);
        }
    }

    /**
     * Verifies that two datacenters federate only while they have a gossip key in common. The test starts its own
     * servers, which do not use TLS and initially have different keys.
     */
    @Test
    void federatesOnlyWhileGossipKeyIsShared() throws Exception {
        AgentPorts first = AgentPorts.free();
        AgentPorts second = AgentPorts.free();
        try (var one = prepareWithGossipKey("dc1", KEY, first, second);
                var two = prepareWithGossipKey("dc2", "i0P+gFTkLPg0h53eNYjydg==", second, first)) {
            one.spawn();
            two.spawn();
            one.awaitReady();
            two.awaitReady();
            await().until(() -> one.get("/v1/catalog/nodes?dc=dc2").text().contains("registry keyring -install=-"));
            assertThat(two.cli("keyring", "-install=" + KEY).exit()).isZero();
            await().until(() -> one.get("/v1/catalog/nodes?dc=dc2").text().contains("\"dc2-s1\""));
            await().until(() -> two.get("/v1/catalog/datacenters").text().contains("dc1"));
            Launcher.Result removal = two.cli("keyring", "-remove=" + KEY);
            assertThat(removal.exit()).isZero();
            assertThat(removal.err()).contains("other datacenters are unchanged: dc1.");
            await().until(() -> one.get("/v1/catalog/nodes?dc=dc2").text().contains("registry keyring -install=-"));
        }
    }

    private static AgentProcess prepareWithGossipKey(
            String datacenter, String key, AgentPorts ports, AgentPorts others) {
        return AgentProcess.agent()
                .ports(ports)
                .with("datacenter", datacenter)
                .with("node_name", datacenter + "-s1")
                .with("retry_join_wan", List.of("127.0.0.1:" + others.rpc()))
                .with("encrypt", key)
                .prepare();
    }

    @Test
    void savesSnapshotOfRemoteDatacenter() throws Exception {
        String file = directory.resolve("far.snap").toString();
        assertThat(dc1.cli("snapshot", "save", "-datacenter=dc2", file).out()).contains("Saved and verified snapshot");
        assertThat(dc1.cli("snapshot", "inspect", file).exit()).isZero();
        assertThat(dc1.send("PUT", "/v1/snapshot?dc=unknown", "no archive").text())
                .isEqualTo("No path to datacenter");
    }
}
