package registry.haproxy.reconcile;

import static java.nio.charset.StandardCharsets.US_ASCII;
import static org.assertj.core.api.Assertions.assertThat;
import static registry.testsupport.Waits.WAIT_SECONDS;

import com.sun.net.httpserver.HttpServer;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.URI;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import registry.api.json.Json;
import registry.common.client.RegistryClient;
import registry.common.task.Clock;
import registry.haproxy.RealHaproxy;
import registry.haproxy.catalog.DesiredServer;
import registry.haproxy.catalog.DesiredState;
import registry.haproxy.catalog.Endpoint;
import registry.haproxy.catalog.HealthResponse;
import registry.haproxy.config.ConfigReader;
import registry.haproxy.config.ControllerConfig;
import registry.haproxy.config.ControllerConfig.ServiceConfig;
import registry.haproxy.reconcile.PublishedServices.Match;

@Tag("verify")
class PublishedServicesTest {
    @TempDir
    private Path directory;

    private DesiredState desired;
    private ControllerConfig served;
    private PublishedServices published;

    private ControllerConfig config(String tagAndSettings) {
        return ConfigReader.parse(directory.resolve("in.yaml"), """
                data_dir: data
                haproxy: {config: haproxy.cfg, socket: ha.sock, binary: %s, defaults: ["backend web:public:NAME.org:taken"]}
                frontends: {web: {bind: "127.0.0.1:80"}}
                publish: [{tag: %s, frontend: web, host: "{name}.org"}, {tag: staging, frontend: web, host: "{name}.test"}]
                """.formatted(RealHaproxy.binary(), tagAndSettings));
    }

    @BeforeEach
    void setUp() {
        served = config("public");
        desired = new DesiredState(directory.resolve("last-good.json"), Clock.SYSTEM);
        published = new PublishedServices(served, List.of(), desired);
    }

    private void edit(ControllerConfig next) {
        published = published.edited(next, null);
        served = published.config();
    }

    private List<String> list(String... names) {
        Map<String, List<String>> services = new TreeMap<>();
        for (String name : names) {
            services.put(name, List.of("public", "x"));
        }
        services.put("other", List.of("x"));
        return list(services);
    }

    private List<String> list(Map<String, List<String>> services) {
        published.applyServiceList(services);
        served = published.config();
        return served.services().stream().map(ServiceConfig::key).toList();
    }

    @Test
    void keepsDeregisteredServiceUntilAnotherIsPublished() {
        assertThat(list()).isEmpty();
        assertThat(list("b")).containsExactly("web:public:NAME.org:b");
        assertThat(list()).containsExactly("web:public:NAME.org:b");
        assertThat(list("a")).containsExactly("web:public:NAME.org:a");
        var server = new DesiredServer(new Endpoint(InetAddress.ofLiteral("::1"), 1), 1, false, "");
        desired.applyResponse(
                served.services().getFirst(),
                new HealthResponse(List.of(server), Set.of(), Set.of(), Set.of(), Set.of(), List.of(), List.of()),
                1);
        // The catalog no longer lists "a", but HAProxy still serves its instances.
        assertThat(list("A")).containsExactly("web:public:NAME.org:a");
        assertThat(served.unpublishedServices())
                .containsExactly("A: host name is already used by web:public:NAME.org:a");
    }

    @Test
    void backendThatHaproxyRejectsDoesNotAffectAnotherRule() {
        assertThat(list(Map.of("taken", List.of("public", "staging")))).containsExactly("web:staging:NAME.test:taken");
    }

    /** Without the backend, the configuration would be valid, and the route would disappear. */
    @Test
    void typoInRuleDoesNotUnpublishItsServices() {
        list("shop");
        edit(config("public, server_options: typo"));
        assertThat(served.services()).hasSize(1);
        assertThat(list("shop", "taken")).contains("web:public:NAME.org:shop");

        edit(config("public"));
        assertThat(list("shop", "taken")).containsExactly("web:public:NAME.org:shop");
    }

    @Test
    void typoInRenamedRuleDoesNotUnpublishItsServicesAfterRestart() {
        list("shop");

        published = new PublishedServices(config("x, server_options: typo"), served.services(), desired);

        assertThat(list(Map.of("shop", List.of("x")))).containsExactly("web:x:NAME.org:shop");
    }

    @Test
    void losingOneOfTwoTagsCausesNoReload() {
        list(Map.of("shop", List.of("public", "staging")));
        ControllerConfig before = served;
        list(Map.of("shop", List.of("staging", "v2")));
        assertThat(served).isSameAs(before);
    }

    @Test
    void editWaitsForListOnlyIfItHasAnotherRule() {
        list("shop");
        assertThat(published.edited(config("public, drain: 1s"), null).isListed())
                .isTrue();

        edit(config("x"));

        assertThat(published.isListed()).isFalse();
        assertThat(list("shop")).contains("web:x:NAME.org:shop");
        assertThat(published.isListed()).isTrue();
    }

    @Test
    void findsTypoInRuleThatHasNoService() {
        assertThat(published.ruleError()).isNull();
        edit(config("public, server_options: typo"));
        assertThat(published.ruleError()).contains("typo");
    }

    /**
     * An oversized service name can reach the catalog through an import, which does not enforce the registry's limits.
     */
    @Test
    void oversizedServiceNameDoesNotBlockOtherServices() {
        assertThat(list("a".repeat(60_000), "shop")).containsExactly("web:public:NAME.org:shop");
    }

    @Test
    void rejectedServiceDoesNotBlockOtherServices() {
        assertThat(list("a", "b", "s", "taken", "z"))
                .containsExactly(
                        "web:public:NAME.org:a",
                        "web:public:NAME.org:b",
                        "web:public:NAME.org:s",
                        "web:public:NAME.org:z");
        assertThat(served.unpublishedServices())
                .singleElement()
                .asString()
                .startsWith("taken: haproxy -c: ")
                .contains("web:public:NAME.org:taken");
        assertThat(list("a", "b", "n", "s", "taken", "z")).hasSize(5).contains("web:public:NAME.org:n");
        // Reloading the configuration retries the service, which is rejected again.
        edit(served.with(List.of(), List.of()));
        assertThat(served.services()).hasSize(5);
    }

    /** Queries must reuse the connection to the agent, because each new connection may require a TLS handshake. */
    @Test
    void reusesConnectionToAgent() throws Exception {
        Set<Integer> connections = ConcurrentHashMap.newKeySet();
        var requests = new CountDownLatch(3);
        HttpServer registry = HttpServer.create(new InetSocketAddress("127.0.0.1", 0), 0);
        registry.createContext("/v1/catalog/services", exchange -> {
            connections.add(exchange.getRemoteAddress().getPort());
            exchange.sendResponseHeaders(200, 2);
            exchange.getResponseBody().write(new byte[] {'{', '}'});
            exchange.close();
            requests.countDown();
        });
        registry.start();
        int port = registry.getAddress().getPort();
        var agents = List.of(new RegistryClient(URI.create("http://127.0.0.1:" + port), null));
        var configurations = new Configurations(configFor(registry), null, desired, () -> {});
        connections.clear();
        Thread watchThread =
                Thread.startVirtualThread(new ServiceListWatch(configurations, () -> agents, () -> 0, Clock.SYSTEM));
        try {
            assertThat(requests.await(WAIT_SECONDS, TimeUnit.SECONDS)).isTrue();
        } finally {
            watchThread.interrupt();
            registry.stop(0);
        }
        assertThat(connections).hasSize(1);
    }

    @Test
    void newControllerGivesHostNameToLowercaseService() throws Exception {
        HttpServer registry = HttpServer.create(new InetSocketAddress("127.0.0.1", 0), 0);
        registry.createContext("/v1/catalog/services", exchange -> {
            byte[] body = "{\"Shop\":[\"public\"],\"shop\":[\"public\"]}".getBytes(US_ASCII);
            exchange.sendResponseHeaders(200, body.length);
            exchange.getResponseBody().write(body);
            exchange.close();
        });
        registry.start();
        try {
            assertThat(PublishedServices.fetch(configFor(registry)).unpublishedServices())
                    .containsExactly("Shop: host name is already used by web:public:NAME.org:shop");
        } finally {
            registry.stop(0);
        }
    }

    private ControllerConfig configFor(HttpServer registry) {
        return ConfigReader.parse(directory.resolve("in.yaml"), """
                agents: http://127.0.0.1:%d
                data_dir: data
                frontends: {web: {bind: "127.0.0.1:80"}}
                publish: [{tag: public, frontend: web, host: "{name}.org"}]
                """.formatted(
                        registry.getAddress().getPort()));
    }

    @Test
    void publishesOldestServicesWhenOverLimit() throws Exception {
        HttpServer registry = HttpServer.create(new InetSocketAddress("127.0.0.1", 0), 0);
        registry.createContext("/v1/catalog/", exchange -> {
            String path = exchange.getRequestURI().getPath();
            Map<String, List<String>> all = new TreeMap<>();
            for (int number = 0; number <= 1000; number++) {
                all.put("n" + number, List.of("public"));
            }
            byte[] body = path.endsWith("/services")
                    ? Json.write(all)
                    : "[{\"CreateIndex\": %s}]"
                            .formatted(path.endsWith("/n7") ? 9 : 8)
                            .getBytes(US_ASCII);
            exchange.sendResponseHeaders(200, body.length);
            exchange.getResponseBody().write(body);
            exchange.close();
        });
        registry.start();
        try {
            assertThat(PublishedServices.fetch(configFor(registry)).unpublishedServices())
                    .containsExactly("n7: the publish rule for the tag public has reached its limit of 1000 services");
        } finally {
            registry.stop(0);
        }
    }

    private static ControllerConfig withPublished(Map<String, Set<String>> listed) {
        ControllerConfig baseConfig = ConfigReader.parse(Path.of("/etc/in.yaml"), """
                        frontends: {web: {bind: ":80"}}
                        services:
                          shop: {route: {frontend: web, hosts: Own.Example.org, paths: /x}}
                        publish:
                          - {tag: public, frontend: web, host: "{name}.example.org", drain: 5m, tags: eu, backup: dc2, filter: a is empty}
                          - {tag: static, frontend: web, host: "{name}-static.example.org", backup: shop}
                        """);
        return withPublished(baseConfig, listed);
    }

    private static ControllerConfig withPublished(ControllerConfig baseConfig, Map<String, Set<String>> listed) {
        List<Match> matches = new ArrayList<>();
        listed.forEach((name, tags) -> baseConfig.publish().stream()
                .filter(rule -> tags.contains(rule.tag()))
                .forEach(rule -> matches.add(new Match(rule.name(), name))));
        return PublishedServices.withPublished(
                baseConfig, matches, Map.of(new Match("web:public:NAME.example.org", "bad"), "no"));
    }

    private static List<String> keys(ControllerConfig config) {
        return config.services().stream()
                .map(ServiceConfig::key)
                .filter(key -> !key.endsWith(":dc2"))
                .toList();
    }

    @Test
    void derivesSettingsFromRuleAndHostFromName() {
        List<ServiceConfig> services =
                withPublished(Map.of("shop", Set.of("public", "x"))).services();
        ServiceConfig shop = services.get(1);
        assertThat(shop.key()).isEqualTo("web:public:NAME.example.org:shop");
        assertThat(shop.routes().getFirst().keys()).containsExactly("shop.example.org/");
        assertThat(shop.retention().drain()).hasMinutes(5);
        assertThat(shop.balancing().algorithm()).isEqualTo("roundrobin");
        assertThat(shop.check().http().host()).isEqualTo("shop.example.org");
        // The filter matches the service name case-sensitively, so that a client with permission
        // to register "SHOP" cannot receive the traffic of "shop".
        assertThat(shop.selector().filter()).isEqualTo("(a is empty) and Service.Service == `shop`");
        assertThat(shop.selector().tags()).containsExactly("public", "eu");
        assertThat(services.get(2).key())
                .isEqualTo("web:public:NAME.example.org:shop:dc2")
                .isEqualTo(shop.failover().standby());
        assertThat(services.get(2).selector().datacenter()).isEqualTo("dc2");
        assertThat(services).hasSize(3);
    }

    /** The backend of a backup datacenter relies on its own service's backend to apply the access rules. */
    @Test
    void ruleCannotUseBackupDatacenterOfAnotherService() {
        ControllerConfig base = ConfigReader.parse(directory.resolve("in.yaml"), """
                frontends: {web: {bind: ":80"}}
                services: {admin: {backup: dc2, backend: [http-request deny]}}
                publish:
                  - {tag: a, frontend: web, host: "{name}.org", backup: admin}
                  - {tag: b, frontend: web, host: "{name}.test", backup: admin-dc2}
                """);
        var listed = base.publish().stream()
                .map(rule -> new PublishedServices.Match(rule.name(), "shop"))
                .toList();

        assertThat(PublishedServices.withPublished(base, listed, Map.of()).services())
                .extracting(service -> service.failover().standby())
                .containsOnlyOnce("admin", "admin-dc2");
    }

    @Test
    void rejectsServiceWhoseHostIsInUse() {
        Map<String, Set<String>> listed = new LinkedHashMap<>();
        for (String name : List.of("Blog", "blog", "own", "a-static", "bad")) {
            listed.put(name, Set.of("public"));
        }
        listed.put("a", Set.of("static"));
        listed.put("both", Set.of("public", "static"));
        ControllerConfig config = withPublished(listed);
        assertThat(keys(config))
                .containsExactly(
                        "shop",
                        "web:public:NAME.example.org:Blog",
                        "web:public:NAME.example.org:a-static",
                        "web:public:NAME.example.org:both",
                        "web:static:NAME-static.example.org:both");
        assertThat(config.unpublishedServices())
                .containsExactly(
                        "blog: host name is already used by web:public:NAME.example.org:Blog",
                        "own: host name is already used by shop",
                        "bad: no",
                        "a: host name is already used by web:public:NAME.example.org:a-static");
    }

    @Test
    void publishesByPathUnlessAServiceEntryHasTheRoute() {
        ControllerConfig baseConfig = ConfigReader.parse(Path.of("/etc/in.yaml"), """
                        frontends: {web: {bind: ":80"}}
                        services:
                          crm: {route: {frontend: web, paths: [/api/crm, /api/admin]}}
                        publish: [{tag: api, frontend: web, path: "/api/{name}"}]
                        """);
        Set<String> tags = Set.of("api");
        ControllerConfig config = withPublished(baseConfig, Map.of("crm", tags, "admin", tags, "users", tags));
        assertThat(keys(config)).containsExactly("crm", "web:api:ANY_api_NAME:users");
        assertThat(config.services().getLast().routes().getFirst().keys()).containsExactly("*/api/users/");
        assertThat(config.unpublishedServices()).containsExactly("admin: path is already used by crm");
    }

    @Test
    void backupBackendsDoNotCountTowardLimit() {
        Map<String, Set<String>> listed = new LinkedHashMap<>();
        for (int number = 0; number <= 1000; number++) {
            listed.put("n" + number, Set.of("public"));
        }
        assertThat(withPublished(listed).unpublishedServices())
                .containsExactly("n1000: the publish rule for the tag public has reached its limit of 1000 services");
    }

    @Test
    void skipsInvalidNamesAndServicesOverLimit() {
        Map<String, Set<String>> listed = new LinkedHashMap<>();
        for (String name : List.of("a b", "-a", "a.b", "", "é", "x".repeat(64), "a{b}", "a\r\nb")) {
            listed.put(name, Set.of("static"));
        }
        for (int number = 0; number < 10_000; number++) {
            listed.put("n" + number, Set.of("static"));
        }
        ControllerConfig config = withPublished(listed);
        assertThat(keys(config)).hasSize(1 + 1000).contains("web:static:NAME-static.example.org:n999");
        assertThat(config.unpublishedServices())
                .hasSize(20)
                .startsWith("a b: name is not a valid DNS label")
                .contains("a\\r\\nb: name is not a valid DNS label");
    }
}
