package registry.it.watch;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;
import static registry.testsupport.Waits.WAIT_TIMEOUT;

import com.sun.net.httpserver.HttpServer;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import java.util.concurrent.ConcurrentHashMap;
import java.util.stream.Stream;
import registry.api.json.Json;
import registry.common.client.RegistryClient.Response;
import registry.it.fixture.Cluster;
import registry.it.fixture.Dns;
import registry.it.fixture.Node;
import registry.it.haproxy.HaproxyEnvironment;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.node.MissingNode;

/**
 * Three servers with ACLs, and a client agent with configured watches and HAProxy. A federated site also has a second
 * datacenter with a server and a client agent. All data is in the first one.
 *
 * <p>Paths are relative to {@code /v1/}, and request bodies are sent as JSON.
 */
final class Site implements AutoCloseable {
    static final String MANAGEMENT = UUID.randomUUID().toString();

    /** A token that may read all test data. */
    static final String READER = UUID.randomUUID().toString();

    /** A token from which the keys and instances that never change are hidden. */
    static final String APPLICATION = UUID.randomUUID().toString();

    /** More rows than a server filters on a request's own thread. */
    static final int IDLE_ROWS = 300;

    private static final String APPLICATION_RULES = """
            key_prefix "few/live/" { policy = "read" }
            key_prefix "many/live/" { policy = "read" }
            key_prefix "large/" { policy = "read" }
            node "external" { policy = "read" }
            node "c1" { policy = "read" }
            service "web" { policy = "read" }
            service "fleet" { policy = "read" }
            service "local" { policy = "read" }
            session "external" { policy = "read" }
            query_prefix "web" { policy = "read" }
            event "deploy" { policy = "read" }
            """;
    private static final String IDLE_RULES = """
            key_prefix "many/" { policy = "read" }
            node "idle" { policy = "read" }
            """;

    private final Cluster cluster;
    private final List<Node> servers;
    private final HttpServer watchHandler;

    /** The last result of each configured watch, by the path that reads the same data. */
    private final Map<String, JsonNode> delivered = new ConcurrentHashMap<>();

    private HaproxyEnvironment haproxy;
    private String queryId;
    private String localTag;
    private volatile boolean changingLeader;

    Site(boolean federated) throws IOException {
        watchHandler = HttpServer.create(new InetSocketAddress("127.0.0.1", 0), 0);
        cluster = Cluster.of(3)
                .later(federated ? 1 : 0)
                .clients(federated ? 2 : 1)
                .onLoopback()
                .token(MANAGEMENT)
                .with("primary_datacenter", "dc1")
                .with("encrypt", "pUqJrVyVRj5jsiYEkM/tFQYfWyJIv4s3XkvDwy7Cu5s=")
                // A busy host must not cause an election, which would wake all queries.
                .with("performance", Map.of("raft_multiplier", 5))
                .with("acl", acl(Map.of("default", APPLICATION)))
                .prepare();
        servers = cluster.servers().subList(0, 3);
    }

    private static Map<String, ?> acl(Map<String, String> tokens) {
        return Map.of("enabled", true, "default_policy", "deny", "tokens", tokens);
    }

    void start(Path directory) throws Exception {
        for (Node server : servers) {
            server.agent().reconfigure("acl", acl(Map.of("initial_management", MANAGEMENT, "default", APPLICATION)));
        }
        cluster.restart(servers);
        await().ignoreExceptions()
                .until(() -> servers.getFirst().get("/v1/acl/token/self").isOk());
        createToken(APPLICATION, APPLICATION_RULES);
        createToken(READER, APPLICATION_RULES + IDLE_RULES);
        writeIdleData();
        configureWatches();
        client().restart();
        registerLocalService(0);
        haproxy = HaproxyEnvironment.start(
                directory,
                client().agent(),
                proxy -> proxy.writeConfig("", """
                                        token: %s
                                        wait: 10m
                                        services:
                                          web: {bind: "127.0.0.1:%d", check: {type: none}}
                                        """.formatted(APPLICATION, proxy.frontendPort())));
        if (cluster.servers().size() > servers.size()) {
            startSecondDatacenter();
        }
    }

    private void startSecondDatacenter() {
        Node server = cluster.node("s4");
        server.agent().reconfigure("bootstrap_expect", 1);
        server.agent()
                .reconfigure(
                        "retry_join_wan", servers.stream().map(Node::address).toList());
        server.agent().reconfigure("acl", acl(Map.of("replication", MANAGEMENT, "default", APPLICATION)));
        for (Node node : List.of(server, cluster.node("c2"))) {
            node.agent().reconfigure("datacenter", "dc2");
            node.agent().reconfigure("retry_join", List.of(server.address()));
            node.restart();
            await().ignoreExceptions()
                    .until(() -> node.sendAs(READER, "GET", "/v1/catalog/nodes?dc=dc1", "")
                            .isOk());
        }
    }

    private void writeIdleData() throws Exception {
        for (int i = 0; i < IDLE_ROWS; i++) {
            put("kv/many/idle/" + i, i);
            registerIdleInstance("idle", "fleet", "idle-" + i);
        }
        for (int i = 0; i < 2; i++) {
            put("kv/large/idle/" + i, "x".repeat(370_000));
        }
        // With no healthy instance, HAProxy would keep the last ones.
        registerIdleInstance("external", "web", "web");
        String query = "{\"Name\": \"web\", \"Service\": {\"Service\": \"web\"}}";
        queryId = Json.tree(write("POST", "query", query).body()).get("ID").asString();
    }

    private void registerIdleInstance(String node, String service, String id) {
        var instance = Map.of("ID", id, "Service", service, "Address", "127.0.1.1", "Port", 1);
        put("catalog/register", Map.of("Node", node, "Address", "127.0.1.1", "Service", instance));
    }

    private void configureWatches() {
        var watches = new ArrayList<Map<String, ?>>();
        for (String prefix : Topic.PREFIXES) {
            watches.add(watch("keyprefix", "prefix", prefix + "/", "kv/" + prefix + "/?recurse"));
        }
        for (String service : List.of("web", "fleet")) {
            watches.add(watch("service", "service", service, "health/service/" + service));
        }
        client().agent().reconfigure("watches", watches);
        watchHandler.createContext("/", exchange -> {
            try (exchange) {
                String path = exchange.getRequestURI().toString().substring(1);
                delivered.put(path, Json.tree(exchange.getRequestBody().readAllBytes()));
                exchange.sendResponseHeaders(200, -1);
            }
        });
        watchHandler.start();
    }

    private Map<String, ?> watch(String type, String parameter, String value, String path) {
        delivered.put(path, MissingNode.getInstance());
        String url = "http://127.0.0.1:" + watchHandler.getAddress().getPort() + "/" + path;
        return Map.of(
                "type",
                type,
                parameter,
                value,
                "token",
                APPLICATION,
                "handler_type",
                "http",
                "http_handler_config",
                Map.of("path", url));
    }

    /** Returns the agents through which a path shows the data. */
    List<Node> agentsFor(String path) {
        if (path.startsWith("agent/")) {
            return List.of(client());
        }
        return path.startsWith("event/")
                ? Stream.concat(servers.stream(), Stream.of(client())).toList()
                : cluster.nodes();
    }

    private Node client() {
        return cluster.node("c1");
    }

    /** Replaces {@code {query}} with the prepared query's ID, and {@code {session}} with that of a new session. */
    String resolve(String path) {
        return path.contains("{session}")
                ? path.replace("{session}", createSession("watched"))
                : path.replace("{query}", queryId);
    }

    String createSession(String name) {
        var session = Map.of("Name", name, "Node", "external", "NodeChecks", List.of());
        return Json.tree(put("session/create", session).body()).get("ID").asString();
    }

    /** Creates a token with a policy of its own, which is named after the secret. */
    JsonNode createToken(String secret, String rules) {
        put("acl/policy", Map.of("Name", secret, "Rules", rules));
        var token = Map.of("SecretID", secret, "Policies", List.of(Map.of("Name", secret)));
        return Json.tree(put("acl/token", token).body());
    }

    void registerLocalService(int version) throws Exception {
        localTag = "v" + version;
        client().put("/v1/agent/service/register", Json.write(Map.of("Name", "local", "Tags", List.of(localTag))));
    }

    Response put(String path, Object body) {
        return write("PUT", path, new String(Json.write(body), UTF_8));
    }

    void delete(String path) {
        write("DELETE", path, "");
    }

    private Response write(String method, String path, String body) {
        return send(MANAGEMENT, method, path, body);
    }

    /** Returns what the application's token reads now, or a missing node for status 404. */
    JsonNode read(String path) {
        Response response = send(APPLICATION, "GET", path, "");
        return Watcher.Result.of(response.status(), response.body()).body();
    }

    /** Sends a request, and repeats it only while the leader changes. */
    private Response send(String token, String method, String path, String body) {
        Node agent = client().agent().isAlive() ? client() : servers.getFirst();
        Response response = await().pollInSameThread()
                .pollDelay(Duration.ZERO)
                .until(
                        () -> agent.sendAs(token, method, "/v1/" + path, body),
                        sent -> sent.status() < 500 || !changingLeader);
        assertThat(response.status())
                .as("%s %s: %s", method, path, response.text())
                .isIn(200, method.equals("GET") ? 404 : 200);
        return response;
    }

    /** Asserts that the configured watches, DNS and HAProxy show the current data. */
    void assertBuiltInObserversAreCurrent() throws IOException {
        assertThat(read("catalog/service/local").at("/0/ServiceTags/0").asString())
                .isEqualTo(localTag);
        delivered.forEach((path, result) -> assertThat(result.findValuesAsString("ModifyIndex"))
                .as("configured watch of " + path)
                .isEqualTo(read(path).findValuesAsString("ModifyIndex")));
        List<JsonNode> healthy = read("health/service/web?passing").findValues("Service");
        assertThat(haproxy.servingPorts("web"))
                .as("HAProxy")
                .hasSameElementsAs(
                        healthy.stream().map(web -> web.get("Port").asInt()).toList());
        for (Node agent : cluster.nodes()) {
            try (var socket = agent.openDnsSocket()) {
                assertThat(Dns.lookup(socket, "web.service.dc1.consul", WAIT_TIMEOUT))
                        .as("DNS of " + agent)
                        .map(Dns.ARecord::address)
                        .hasSameElementsAs(healthy.stream()
                                .map(web -> web.get("Address").asString())
                                .toList());
            }
        }
    }

    /** Returns whether requests may fail, and responses may be truncated. */
    boolean isChangingLeader() {
        return changingLeader;
    }

    void setChangingLeader(boolean changing) {
        changingLeader = changing;
    }

    /** Transfers the leadership or kills the leader, and waits until all agents serve reads again. */
    void changeLeader(boolean kill) {
        String address = read("status/leader").asString();
        if (kill) {
            Node leader = servers.stream()
                    .filter(server -> address.startsWith(server.address() + ":"))
                    .findFirst()
                    .orElseThrow();
            leader.kill();
            leader.restart();
        } else {
            write("POST", "operator/raft/transfer-leader", "");
        }
        for (Node agent : cluster.nodes()) {
            await().ignoreExceptions()
                    .until(() ->
                            agent.get("/v1/catalog/nodes?dc=dc1&consistent").isOk());
        }
    }

    @Override
    public void close() {
        try (cluster;
                var _ = haproxy) {
            watchHandler.stop(0);
        }
    }
}
