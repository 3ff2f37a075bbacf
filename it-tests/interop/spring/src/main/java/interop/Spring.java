package interop;

import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpRequest.BodyPublishers;
import java.net.http.HttpResponse.BodyHandlers;
import java.util.List;
import java.util.function.BooleanSupplier;
import java.util.stream.Stream;
import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.SpringBootApplication;
import org.springframework.cloud.client.ServiceInstance;
import org.springframework.cloud.client.discovery.DiscoveryClient;
import org.springframework.cloud.client.loadbalancer.LoadBalancerClient;
import org.springframework.context.ConfigurableApplicationContext;
import org.springframework.core.env.Environment;
import org.springframework.web.bind.annotation.GetMapping;
import org.springframework.web.bind.annotation.RestController;

/**
 * Tests Spring Cloud Consul with two instances of an application. One has an HTTP health check, and
 * the other sends TTL heartbeats.
 */
@SpringBootApplication
@RestController
public class Spring {
    private static final String AGENT =
            System.getenv("REGISTRY_HOST") + ":" + System.getenv("REGISTRY_PORT");
    private static final String NAME = "spring-" + Long.toHexString(System.nanoTime());
    private static final HttpClient HTTP = HttpClient.newHttpClient();

    private final Environment environment;

    Spring(Environment environment) {
        this.environment = environment;
    }

    @GetMapping("/")
    String greeting() {
        return environment.getProperty("greeting", "");
    }

    public static void main(String[] args) {
        int code = 1;
        try {
            run();
            code = 0;
        } catch (Exception e) {
            System.out.println(e);
        }
        System.exit(code);
    }

    private static void run() throws Exception {
        configure("hello");
        var httpChecked = start("asked");
        var ttlChecked =
                start(
                        "beating",
                        "--spring.cloud.consul.discovery.heartbeat.enabled=true",
                        "--spring.cloud.consul.discovery.heartbeat.ttl=5s");

        var discovery = httpChecked.getBean(DiscoveryClient.class);
        within(
                20,
                () -> discovery.getInstances(NAME).size() == 2,
                "both instances are discovered and passing");
        check(discovery.getServices().contains(NAME), "the service is listed");
        check(
                ports(discovery)
                        .equals(
                                Stream.of(httpChecked, ttlChecked)
                                        .map(Spring::port)
                                        .sorted()
                                        .toList()),
                "ports");
        check(
                discovery.getInstances(NAME).stream()
                        .allMatch(i -> "v".equals(i.getMetadata().get("k"))),
                "metadata");

        var balancer = ttlChecked.getBean(LoadBalancerClient.class);
        check(
                get(balancer.choose(NAME).getUri() + "/").equals("hello"),
                "the configuration comes from the KV store");
        String health = get(url(httpChecked) + "/actuator/health");
        check(
                health.contains("\"leader\"") && !health.contains("DOWN"),
                "the health endpoint reports the registry leader: " + health);

        configure("changed");
        for (var app : List.of(httpChecked, ttlChecked)) {
            within(
                    20,
                    () -> app.getEnvironment().getProperty("greeting", "").equals("changed"),
                    "the configuration change is applied");
        }
        quietPeriod();

        httpChecked.close();
        check(
                ports(ttlChecked.getBean(DiscoveryClient.class)).equals(List.of(port(ttlChecked))),
                "a stopped instance is deregistered");
        ttlChecked.close();
        check(
                get("http://" + AGENT + "/v1/health/service/" + NAME).equals("[]"),
                "a stopped instance is deregistered");
        System.out.println(
                "registration, HTTP check, heartbeat, discovery, load balancer, configuration and its changes");
    }

    private static void quietPeriod() throws Exception {
        var script =
                new ProcessBuilder(
                        System.getenv("QUIET_PERIOD"),
                        "500",
                        "refreshes",
                        "0",
                        "grep -c 'Refresh keys changed' \"$CLIENT_LOG\"");
        check(script.inheritIO().start().waitFor() == 0, "the quiet period");
    }

    private static ConfigurableApplicationContext start(String id, String... more) {
        return SpringApplication.run(
                Spring.class,
                Stream.concat(
                                Stream.of(
                                        "--spring.application.name=" + NAME,
                                        "--server.address=127.0.0.1",
                                        "--server.port=0",
                                        "--management.endpoint.health.show-details=always",
                                        "--spring.config.import=consul:" + AGENT,
                                        "--spring.cloud.consul.host="
                                                + System.getenv("REGISTRY_HOST"),
                                        "--spring.cloud.consul.token="
                                                + System.getenv("CLIENT_TOKEN"),
                                        "--spring.cloud.consul.port="
                                                + System.getenv("REGISTRY_PORT"),
                                        "--spring.cloud.consul.discovery.hostname=127.0.0.1",
                                        "--spring.cloud.consul.discovery.instance-id="
                                                + NAME
                                                + "-"
                                                + id,
                                        "--spring.cloud.consul.discovery.health-check-interval=1s",
                                        "--spring.cloud.consul.discovery.query-passing=true",
                                        "--spring.cloud.consul.discovery.metadata.k=v"),
                                Stream.concat(watchOptions(), Stream.of(more)))
                        .toArray(String[]::new));
    }

    /**
     * Returns the settings of the configuration watch, which queries each KV prefix in turn. By
     * default, the query of a missing prefix blocks for 55 seconds unless a neighboring key changes.
     * The limit of the quiet period was measured with a short wait.
     */
    private static Stream<String> watchOptions() {
        return System.getenv("NEIGHBOR_LOG") == null
                ? Stream.empty()
                : Stream.of(
                        "--spring.cloud.consul.config.watch.wait-time=1",
                        "--spring.cloud.consul.config.watch.delay=100");
    }

    private static List<Integer> ports(DiscoveryClient discovery) {
        return discovery.getInstances(NAME).stream()
                .map(ServiceInstance::getPort)
                .sorted()
                .toList();
    }

    private static int port(ConfigurableApplicationContext app) {
        return Integer.parseInt(app.getEnvironment().getProperty("local.server.port", ""));
    }

    private static String url(ConfigurableApplicationContext app) {
        return "http://127.0.0.1:" + port(app);
    }

    private static HttpRequest.Builder request(String url) {
        return HttpRequest.newBuilder(URI.create(url))
                .header("X-Consul-Token", System.getenv("OPERATOR_TOKEN"));
    }

    private static void configure(String greeting) throws Exception {
        HTTP.send(
                request("http://" + AGENT + "/v1/kv/config/" + NAME + "/greeting")
                        .PUT(BodyPublishers.ofString(greeting))
                        .build(),
                BodyHandlers.ofString());
    }

    private static String get(String url) throws Exception {
        return HTTP.send(request(url).build(), BodyHandlers.ofString()).body();
    }

    private static void check(boolean condition, String description) {
        if (!condition) {
            throw new IllegalStateException("assertion failed: " + description);
        }
    }

    private static void within(int seconds, BooleanSupplier condition, String description)
            throws InterruptedException {
        long deadline = System.nanoTime() + seconds * 1_000_000_000L;
        while (!condition.getAsBoolean()) {
            check(System.nanoTime() < deadline, description);
            Thread.sleep(50);
        }
    }
}
