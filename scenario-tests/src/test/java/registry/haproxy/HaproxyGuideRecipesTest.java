package registry.haproxy;

import static java.nio.charset.StandardCharsets.US_ASCII;
import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;
import static org.junit.jupiter.api.DynamicTest.dynamicTest;
import static registry.haproxy.RealHaproxy.SOCKET_TIMEOUT;
import static registry.testsupport.Waits.WAIT_MILLIS;

import java.io.IOException;
import java.lang.ProcessBuilder.Redirect;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.Socket;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Queue;
import java.util.Set;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import javax.net.ServerSocketFactory;
import javax.net.SocketFactory;
import javax.net.ssl.SSLContext;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.DynamicTest;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.TestFactory;
import org.junit.jupiter.api.io.TempDir;
import registry.api.json.Json;
import registry.haproxy.config.ControllerConfig;
import registry.haproxy.config.ControllerConfig.FrontendConfig;
import registry.haproxy.config.ControllerConfig.Route;
import registry.haproxy.config.ControllerConfig.ServiceConfig;
import registry.haproxy.runtime.MasterCli;
import registry.haproxy.runtime.UnixRuntimeApi;
import registry.testsupport.Prerequisites;

/**
 * Runs every example configuration from the HAProxy guides in a real HAProxy. Each run uses concurrent clients and slow
 * instances, and includes a reload. No request may fail or reach the wrong service, and {@link Monitoring} must report
 * nothing. To test another HAProxy version, pass {@code -Dhaproxy=PATH}.
 */
@Tag("verify")
final class HaproxyGuideRecipesTest {
    /** How long the test instances delay their response to any request other than a health check. */
    private static final Duration RESPONSE_DELAY = Duration.ofMillis(700);

    private static final int INSTANCES = 2;
    private static final int CLIENTS_PER_TARGET = 4;
    private static final String PUBLISHED_SERVICE = "published";

    /**
     * The executor for the recipes. A recipe spends most of its time waiting, so several can run in parallel without
     * overloading the host.
     */
    @AutoClose
    private final ExecutorService runs = Executors.newFixedThreadPool(6);

    @TempDir
    Path root;

    private SSLContext tls;

    /** The port, host name and path that a client uses to reach a service through HAProxy. */
    private record Target(String service, int port, boolean tls, String host, String path) {}

    @TestFactory
    List<DynamicTest> everyRecipeServesAllRequests() throws Exception {
        Prerequisites.requirePrograms(RealHaproxy.binary(), "curl");
        TestCertificate.write(root.resolve("shop.pem"), root.resolve("ca.pem"));
        tls = TestCertificate.context(root.resolve("shop.pem"));
        List<DynamicTest> tests = new ArrayList<>();
        for (Recipe recipe : Recipe.all()) {
            Path directory = root.resolve(Integer.toString(tests.size()));
            Future<?> run = runs.submit(() -> {
                run(recipe, directory);
                return null;
            });
            tests.add(dynamicTest(recipe.title(), run::get));
        }
        assertThat(tests).hasSizeGreaterThan(15);
        return tests;
    }

    private void run(Recipe recipe, Path directory) throws Exception {
        Path certificates = Files.createDirectories(directory.resolve("certs"));
        for (String file : List.of("shop.pem", "ca.pem")) {
            Files.copy(root.resolve(file), certificates.resolve(file));
        }
        List<BackendServer> backends = new ArrayList<>();
        try (var registry = new StubRegistry()) {
            ControllerConfig config = recipe.install(directory, registry.uri());
            registerInstances(config, registry, backends);
            try (var controller = new HaproxyController(
                    config,
                    true,
                    Redirect.appendTo(directory.resolve("haproxy.log").toFile()))) {
                controller.start();
                await().untilAsserted(() -> assertAllInstancesUp(controller, config));
                var master = new UnixRuntimeApi(config.haproxy().installation().masterSocket(), SOCKET_TIMEOUT);
                // Without forwarding, a reload can close a connection just as a client reuses it.
                String file = Files.readString(config.haproxy().installation().config());
                boolean forwards =
                        file.split("\n(frontend|listen) ").length == file.split("idle-close-on-response").length;
                sendTraffic(targets(config), new MasterCli(master::sendOnce), forwards);
                new Monitoring(controller, registry).assertQuietDespiteScanner(config);
            }
        } finally {
            for (BackendServer backend : backends) {
                backend.close();
            }
        }
    }

    private static void assertAllInstancesUp(HaproxyController controller, ControllerConfig config) {
        assertThat(controller.report().path("inSync").asBoolean())
                .as("%s", controller.report())
                .isTrue();
        assertThat(controller.report().path("services"))
                .hasSize(config.services().size() + config.publish().size())
                .allMatch(row -> row.path("up").asInt() > 0)
                .flatMap(row -> row.path("differences").findValuesAsString("address"))
                .isEmpty();
    }

    /** Registers instances that match the selectors of every service. */
    private void registerInstances(ControllerConfig config, StubRegistry registry, List<BackendServer> backends)
            throws IOException {
        Map<String, List<ServiceConfig>> users = new HashMap<>();
        config.services()
                .forEach(service -> users.computeIfAbsent(service.service(), _ -> new ArrayList<>())
                        .add(service));
        for (var rule : config.publish()) {
            users.put(PUBLISHED_SERVICE, List.of());
            registry.tag(PUBLISHED_SERVICE, rule.tag());
        }
        for (var entry : users.entrySet()) {
            boolean usesTls = entry.getValue().stream()
                    .anyMatch(service -> service.servers().tls() != null);
            ServerSocketFactory sockets = usesTls ? tls.getServerSocketFactory() : ServerSocketFactory.getDefault();
            for (int number = 0; number < INSTANCES; number++) {
                var backend = new BackendServer(entry.getKey(), sockets, RESPONSE_DELAY);
                backends.add(backend);
                Map<String, String> meta = new HashMap<>();
                List<String> tags = new ArrayList<>(List.of(number == 0 ? "stable" : "canary"));
                config.publish().forEach(rule -> tags.add(rule.tag()));
                String address = "127.0.0.1";
                for (ServiceConfig service : entry.getValue()) {
                    tags.addAll(service.selector().tags());
                    meta.putAll(service.selector().meta());
                    if (service.addressing().portFromMeta() != null) {
                        meta.put(service.addressing().portFromMeta(), Integer.toString(backend.port()));
                    }
                    address = service.addressing().hostnames() ? "localhost" : address;
                }
                // On most hosts, localhost also has an IPv6 address.
                for (InetAddress ip : InetAddress.getAllByName(address)) {
                    if (!ip.equals(InetAddress.getLoopbackAddress())) {
                        var other = new InetSocketAddress(ip, backend.port());
                        backends.add(new BackendServer(entry.getKey(), other, sockets, RESPONSE_DELAY));
                    }
                }
                String fields = "\"Address\":\"%s\",\"Tags\":%s,\"Meta\":%s"
                        .formatted(
                                address,
                                new String(Json.write(tags), US_ASCII),
                                new String(Json.write(meta), US_ASCII));
                registry.putWith(entry.getKey(), entry.getKey() + number, backend.port(), fields);
            }
        }
    }

    private static List<Target> targets(ControllerConfig config) {
        String template = config.haproxy().generated().template() == null
                ? ""
                : config.haproxy().generated().template().text();
        List<Target> targets = new ArrayList<>();
        for (ServiceConfig service : config.services()) {
            for (String bind : service.listener().bind()) {
                targets.add(new Target(
                        service.service(), port(bind), service.listener().tls() != null, "x", "/"));
            }
            Matcher listenSection =
                    Pattern.compile("listen " + service.key() + "\\s+bind (.*)").matcher(template);
            if (listenSection.find()) {
                targets.add(new Target(service.service(), port(listenSection.group(1)), false, "x", "/"));
            }
            for (Route route : service.routes()) {
                for (String key : route.keys()) {
                    String[] hostAndPath = key.replace("*", "any").split("/", 2);
                    targets.add(
                            routed(config, route.frontend(), service.service(), hostAndPath[0], "/" + hostAndPath[1]));
                }
            }
        }
        for (var rule : config.publish()) {
            Route route = rule.route(PUBLISHED_SERVICE);
            targets.add(routed(
                    config,
                    rule.frontend(),
                    PUBLISHED_SERVICE,
                    route.hosts().getFirst().replace("*", "any"),
                    route.paths().getFirst()));
        }
        assertThat(targets).isNotEmpty();
        return targets;
    }

    private static Target routed(ControllerConfig config, String key, String service, String host, String path) {
        FrontendConfig frontend = config.frontends().stream()
                .filter(each -> each.key().equals(key))
                .findFirst()
                .orElseThrow();
        if (frontend.bind().isEmpty()) {
            String bind = config.haproxy()
                    .generated()
                    .template()
                    .text()
                    .replaceFirst("(?s).*\\bfrontend \\S+\\s+bind ([^\\n]*).*", "$1");
            return new Target(service, port(bind), bind.contains(" ssl"), host, path);
        }
        return new Target(service, port(frontend.bind().getFirst()), frontend.tls() != null, host, path);
    }

    private static int port(String bind) {
        return Integer.parseInt(bind.replaceFirst("[^:]*:(\\d+).*", "$1"));
    }

    private void sendTraffic(List<Target> targets, MasterCli master, boolean keepAlive) throws Exception {
        Queue<String> failures = new ConcurrentLinkedQueue<>();
        List<Client> clients = new ArrayList<>();
        try (ExecutorService threads = Executors.newVirtualThreadPerTaskExecutor()) {
            try {
                for (Target target : targets) {
                    for (int number = 0; number < CLIENTS_PER_TARGET; number++) {
                        clients.add(new Client(target, keepAlive && number % 2 == 0, failures));
                        threads.execute(clients.getLast());
                    }
                }
                awaitMoreResponses(clients, 1);
                Set<Long> before = master.processes().workers();
                master.reload();
                await().ignoreExceptions()
                        .until(
                                () -> master.processes().workers(),
                                workers -> !workers.isEmpty() && !workers.equals(before));
                awaitMoreResponses(clients, 3);
            } finally {
                clients.forEach(client -> client.stopped = true);
            }
        }
        assertThat(failures).isEmpty();
    }

    private static void awaitMoreResponses(List<Client> clients, int count) {
        Map<Client, Integer> goals = new HashMap<>();
        clients.forEach(client -> goals.put(client, client.completed.get() + count));
        await().until(() ->
                clients.stream().allMatch(client -> client.stopped || client.completed.get() >= goals.get(client)));
    }

    /** A client that sends POST requests sequentially. Neither the client nor HAProxy retries them. */
    private final class Client implements Runnable {
        private final Target target;
        private final boolean keepAlive;
        private final Queue<String> failures;
        private final AtomicInteger completed = new AtomicInteger();
        private volatile boolean stopped;

        Client(Target target, boolean keepAlive, Queue<String> failures) {
            this.target = target;
            this.keepAlive = keepAlive;
            this.failures = failures;
        }

        @Override
        public void run() {
            SocketFactory sockets = target.tls() ? tls.getSocketFactory() : SocketFactory.getDefault();
            while (!stopped) {
                try (Socket socket = sockets.createSocket(InetAddress.getLoopbackAddress(), target.port())) {
                    socket.setSoTimeout(WAIT_MILLIS);
                    boolean reusable = true;
                    while (reusable && !stopped) {
                        reusable = request(socket) && keepAlive;
                        completed.incrementAndGet();
                    }
                } catch (IOException e) {
                    failures.add(target + ": " + e);
                    stopped = true;
                }
            }
        }

        /**
         * Sends one request, and returns whether the connection can be reused.
         *
         * @throws IOException if the request fails, or the response is not a 200 from the target service
         */
        private boolean request(Socket socket) throws IOException {
            String request = "POST %s HTTP/1.1\r\nHost: %s\r\nContent-Length: 0\r\n\r\n";
            socket.getOutputStream()
                    .write(request.formatted(target.path(), target.host()).getBytes(US_ASCII));
            var rawHeaders = new StringBuilder();
            while (rawHeaders.indexOf("\r\n\r\n") < 0) {
                int next = socket.getInputStream().read();
                if (next < 0) {
                    throw new IOException("connection closed");
                }
                rawHeaders.append((char) next);
            }
            String headers = rawHeaders.toString().toLowerCase(Locale.ROOT);
            int length = Integer.parseInt(headers.replaceFirst("(?s).*content-length: (\\d+).*", "$1"));
            String body = new String(socket.getInputStream().readNBytes(length), US_ASCII);
            if (!headers.startsWith("http/1.1 200") || !body.equals(target.service())) {
                throw new IOException("unexpected response: " + rawHeaders + body);
            }
            return !headers.contains("connection: close");
        }
    }
}
