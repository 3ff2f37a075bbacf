package registry.haproxy;

import static java.util.stream.Collectors.joining;
import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;
import static registry.testsupport.Waits.WAIT_MILLIS;

import java.io.IOException;
import java.net.ConnectException;
import java.net.InetAddress;
import java.net.Socket;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.SplittableRandom;
import java.util.concurrent.Callable;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.stream.IntStream;
import java.util.stream.LongStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;
import registry.haproxy.config.ConfigReader;
import registry.haproxy.config.ControllerConfig;
import registry.haproxy.runtime.Slot;

/**
 * Applies random failovers, bursts, reloads and restarts to a managed HAProxy with a chain of backup services, and to a
 * plain one with {@code backup} servers and the same limits. The service, each backup and the user's own backup server
 * form one <em>tier</em> each. The properties are:
 *
 * <ul>
 *   <li>In each step, the first living tier misses no more requests of the managed proxy than of the plain one.
 *   <li>The managed proxy responds to every request, although its queues never time out.
 *   <li>After each step, the first living tier serves again.
 * </ul>
 */
final class BackupComparisonTest extends ControllerFixture {
    private static final int MAX_CONNECTIONS = 24;

    /** The place where the user sets the global limit. */
    enum Limit {
        SETTING,
        GLOBAL_LINE,
        TEMPLATE
    }

    /**
     * The configuration of both proxies.
     *
     * @param serverLimit the {@code maxconn} of each instance, or 0
     */
    record Setup(
            long seed,
            String mode,
            String balance,
            Limit limit,
            int frontends,
            int backups,
            int serverLimit,
            boolean hasOwnBackup,
            boolean checksProtocol) {
        static Setup random(long seed) {
            var random = new SplittableRandom(seed);
            return new Setup(
                    seed,
                    random.nextBoolean() ? "http" : "tcp",
                    List.of("roundrobin", "static-rr", "leastconn", "source").get(random.nextInt(4)),
                    Limit.values()[random.nextInt(Limit.values().length)],
                    random.nextInt(1, 4),
                    random.nextInt(1, 3),
                    random.nextInt(4),
                    random.nextBoolean(),
                    random.nextBoolean());
        }
    }

    private enum Step {
        HANG_AND_DIE,
        RECOVER,
        BURST,
        RELOAD,
        RESTART
    }

    /** The instances of a service, or the user's own backup server. They respond with the name of the tier. */
    private static final class Tier {
        final String name;
        final List<Integer> ports;
        final List<BackendServer> running = new ArrayList<>();

        Tier(String name, int instances) {
            this.name = name;
            this.ports = freePorts(instances);
        }

        boolean isAlive() {
            return !running.isEmpty();
        }

        int requests() {
            return running.stream().mapToInt(BackendServer::requests).sum();
        }

        void start() throws IOException {
            for (int port : ports) {
                running.add(new BackendServer(name, port));
            }
        }

        void kill() throws IOException {
            for (BackendServer instance : running) {
                instance.kill();
                instance.release();
            }
            running.clear();
        }
    }

    /** The frontends of a proxy, and the responses of the current step. */
    private record Proxy(List<Integer> ports, List<Future<String>> responses) {}

    private final ExecutorService clients = Executors.newVirtualThreadPerTaskExecutor();
    private final List<Tier> tiers = new ArrayList<>();
    private List<Tier> services;
    private Setup setup;
    private SplittableRandom random;
    private Proxy managed;
    private Proxy reference;
    private PlainHaproxy plain;

    static Stream<Setup> fixedSetups() {
        return Stream.of(
                new Setup(1, "http", "roundrobin", Limit.SETTING, 3, 1, 2, true, false),
                new Setup(2, "tcp", "leastconn", Limit.GLOBAL_LINE, 1, 1, 0, false, true),
                new Setup(3, "http", "roundrobin", Limit.TEMPLATE, 2, 2, 1, false, true));
    }

    static Stream<Setup> randomSetups() {
        long first = Long.getLong("registry.seed", 1);
        return LongStream.range(first, first + 8L * Integer.getInteger("registry.minutes", 1))
                .mapToObj(Setup::random);
    }

    @ParameterizedTest
    @MethodSource("fixedSetups")
    @Tag("verify")
    void managedProxyIsNeverWorse(Setup chosen) throws Exception {
        run(
                chosen,
                List.of(
                        Step.RESTART,
                        Step.HANG_AND_DIE,
                        Step.BURST,
                        Step.HANG_AND_DIE,
                        Step.RELOAD,
                        Step.RESTART,
                        Step.RECOVER));
    }

    @ParameterizedTest
    @MethodSource("randomSetups")
    @Tag("soak")
    void managedProxyIsNeverWorseInRandomHistory(Setup chosen) throws Exception {
        List<Step> steps = new ArrayList<>();
        Collections.nCopies(4, List.of(Step.values())).forEach(steps::addAll);
        Collections.shuffle(steps, new SplittableRandom(chosen.seed()));
        run(chosen, steps);
    }

    @AfterEach
    void stopPlainProxyAndInstances() throws IOException {
        clients.shutdownNow();
        if (plain != null) {
            plain.close();
        }
        for (Tier tier : tiers) {
            tier.kill();
        }
    }

    private void run(Setup chosen, List<Step> steps) throws Exception {
        setup = chosen;
        random = new SplittableRandom(setup.seed());
        managed = new Proxy(freePorts(setup.frontends()), new ArrayList<>());
        reference = new Proxy(freePorts(setup.frontends()), new ArrayList<>());
        // A hash would send all clients to one instance, and the two proxies to different ones.
        tiers.add(new Tier("web", setup.balance().equals("source") ? 1 : random.nextInt(1, 3)));
        IntStream.range(0, setup.backups()).forEach(number -> tiers.add(new Tier("spare" + number, 1)));
        services = List.copyOf(tiers);
        if (setup.hasOwnBackup()) {
            tiers.add(new Tier("sorry", 1));
        }
        for (Tier tier : tiers) {
            tier.start();
        }
        services.forEach(tier -> register(tier, "passing"));
        startProxies();
        awaitSettled();
        for (int i = 0; i < steps.size(); i++) {
            try {
                perform(steps.get(i));
                compareResponses();
                awaitSettled();
            } catch (AssertionError | RuntimeException e) {
                throw new AssertionError(
                        "%s, steps %s, servers:%n%s".formatted(setup, steps.subList(0, i + 1), serverStates()), e);
            }
        }
    }

    private void perform(Step step) throws Exception {
        switch (step) {
            case HANG_AND_DIE -> hangAndDie(firstAlive());
            case RECOVER -> recover();
            case BURST -> burst();
            case RELOAD -> reloadUnderLoad();
            case RESTART -> restart();
        }
    }

    private void hangAndDie(Tier tier) throws IOException {
        if (tier.equals(tiers.getLast())) {
            return;
        }
        if (tiers.stream()
                .skip(tiers.indexOf(tier) + 1)
                .filter(services::contains)
                .noneMatch(Tier::isAlive)) {
            // The user's own backup server is next. It gets no request that has crossed a link, and in HAProxy 2.6
            // none from the queue, so the instances leave first.
            services.forEach(service -> register(service, "critical"));
            await().until(this::file, text -> !text.contains(" 127.0.0.1:" + tier.ports.getFirst() + " "));
            tier.kill();
            return;
        }
        int count = random.nextInt(MAX_CONNECTIONS / 3, MAX_CONNECTIONS / 2);
        int capacity = setup.serverLimit() == 0 ? count : setup.serverLimit() * tier.ports.size();
        int before = tier.requests();
        tier.running.forEach(BackendServer::stallRequests);
        IntStream.range(0, count).forEach(_ -> sendToBoth());
        await().until(() -> tier.requests() >= before + 2 * capacity);
        tier.kill();
        if (random.nextBoolean()) {
            register(tier, "critical");
        }
    }

    /** Restarts the last tier that has died, so that all tiers after the first living one are always alive. */
    private void recover() throws IOException {
        int index = tiers.indexOf(firstAlive()) - 1;
        if (index >= 0) {
            tiers.get(index).start();
            register(tiers.get(index), "passing");
        }
    }

    /** Fills every frontend with clients before any of them sends its request. */
    private void burst() throws IOException {
        for (Proxy proxy : List.of(managed, reference)) {
            List<Socket> sockets = new ArrayList<>();
            for (int port : proxy.ports()) {
                for (int i = 0; i < MAX_CONNECTIONS; i++) {
                    sockets.add(connect(port));
                }
            }
            sockets.forEach(socket -> proxy.responses().add(clients.submit(() -> get(() -> socket))));
        }
    }

    private void reloadUnderLoad() throws Exception {
        // A manual reload restores the check results that the controller has saved last.
        await().ignoreExceptions().until(() -> {
            Path saved = Path.of(file().replaceFirst("(?s).*server-state-file (\\S+).*", "$1"));
            return Slot.parse(Files.readString(saved)).values().stream()
                    .flatMap(List::stream)
                    .filter(slot -> firstAlive().ports.contains(slot.endpoint().port()))
                    .allMatch(Slot::isUp);
        });
        Future<?> reloads = clients.submit(() -> {
            reload();
            plain.reload(plainSections());
            return null;
        });
        await().pollInterval(Duration.ofMillis(5)).until(() -> {
            if (managed.responses().stream()
                            .filter(response -> !response.isDone())
                            .count()
                    < 4) {
                sendToBoth();
            }
            return reloads.isDone();
        });
        reloads.get();
    }

    /** Restarts both proxies while clients try to connect, as the members of a connection pool do. */
    private void restart() throws IOException {
        controller.close();
        plain.close();
        await().until(() -> Stream.of(managed, reference)
                .noneMatch(proxy -> RealHaproxy.isListening(proxy.ports().getFirst())));
        IntStream.range(0, 4).forEach(_ -> sendToBoth());
        startProxies();
    }

    private void sendToBoth() {
        for (Proxy proxy : List.of(managed, reference)) {
            proxy.responses()
                    .add(clients.submit(() -> get(() -> connect(proxy.ports().getFirst()))));
        }
    }

    private void compareResponses() {
        // New clients keep arriving. HAProxy 2.6 looks at a queue only when a request ends.
        await().until(() -> {
            boolean isDone = managed.responses().stream().allMatch(Future::isDone);
            if (!isDone) {
                sendToBoth();
            }
            return isDone;
        });
        assertThat(misses(managed))
                .as("responses that are not from %s", firstAlive().name)
                .hasSizeLessThanOrEqualTo(misses(reference).size());
    }

    private List<String> misses(Proxy proxy) {
        await().until(() -> proxy.responses().stream().allMatch(Future::isDone));
        List<String> misses = proxy.responses().stream()
                .map(Future::resultNow)
                .filter(response -> !response.equals(firstAlive().name))
                .toList();
        proxy.responses().clear();
        return misses;
    }

    /** Waits until the managed proxy has exactly the living instances up, and both proxies use the first tier. */
    private void awaitSettled() {
        List<Integer> alive = services.stream()
                .filter(Tier::isAlive)
                .flatMap(tier -> tier.ports.stream())
                .toList();
        await().ignoreExceptions()
                .untilAsserted(() -> assertThat(Slot.parse(serverStates()).values().stream()
                                .flatMap(List::stream)
                                .filter(slot -> slot.isInService() && slot.isUp())
                                .map(slot -> slot.endpoint().port()))
                        .containsExactlyInAnyOrderElementsOf(alive));
        for (Proxy proxy : List.of(managed, reference)) {
            await().until(() -> get(() -> connect(proxy.ports().getFirst())), firstAlive().name::equals);
        }
    }

    private Tier firstAlive() {
        return tiers.stream().filter(Tier::isAlive).findFirst().orElseThrow();
    }

    private void register(Tier tier, String status) {
        registry.atomically(
                () -> tier.ports.forEach(port -> registry.putWithCheck(tier.name, "i" + port, port, "own", status)));
    }

    private String serverStates() {
        return RealHaproxy.send(directory.resolve("ha.sock"), "show servers state")
                .orElse("");
    }

    private static Socket connect(int port) {
        return await().pollInSameThread()
                .pollDelay(Duration.ZERO)
                .pollInterval(Duration.ofMillis(5))
                .ignoreException(ConnectException.class)
                .until(() -> new Socket(InetAddress.getLoopbackAddress(), port), Socket::isConnected);
    }

    /** Returns the name of the tier that responds, or the first line of an error. */
    private static String get(Callable<Socket> connection) throws Exception {
        try (Socket socket = connection.call()) {
            socket.setSoTimeout(2 * WAIT_MILLIS);
            List<String> response =
                    request(socket, "/", "Connection: close\r\n").lines().toList();
            return response.getFirst().startsWith("HTTP/1.1 200") ? response.getLast() : response.getFirst();
        } catch (IOException e) {
            return e.toString();
        }
    }

    private static List<Integer> freePorts(int count) {
        return Stream.generate(RealHaproxy::freePort).limit(count).toList();
    }

    private void startProxies() throws IOException {
        start(managedConfig());
        plain = new PlainHaproxy(directory, MAX_CONNECTIONS, plainSections());
    }

    /** Returns the lines that both proxies have in {@code defaults}. */
    private List<String> defaults(String queueTimeout) {
        return List.of(
                "timeout queue " + queueTimeout,
                // Each dying instance can cost a request two attempts.
                "retries 6",
                // A request that fails on a reused connection is not retried.
                "option http-server-close",
                "default-server maxconn " + setup.serverLimit());
    }

    private String ownBackup() {
        return setup.hasOwnBackup()
                ? "server sorry 127.0.0.1:%d backup"
                        .formatted(tiers.getLast().ports.getFirst())
                : "";
    }

    private String frontends(Proxy proxy) {
        return proxy.ports().stream()
                .map(port -> "frontend f%1$d\nmode %2$s\nbind 127.0.0.1:%1$d\ndefault_backend web\n"
                        .formatted(port, setup.mode()))
                .collect(joining());
    }

    private ControllerConfig managedConfig() throws IOException {
        // Only a template can give a TCP service several frontends.
        boolean hasTemplate = setup.limit() == Limit.TEMPLATE || (setup.mode().equals("tcp") && setup.frontends() > 1);
        var text = new StringBuilder();
        for (Tier tier : services) {
            List<String> settings = new ArrayList<>(List.of("mode: " + setup.mode(), "balance: " + setup.balance()));
            if (setup.checksProtocol()) {
                settings.add("check: {path: /health, timeout: 1m}");
            }
            if (!tier.equals(services.getLast())) {
                settings.add("backup: " + services.get(services.indexOf(tier) + 1).name);
            }
            if (tier.equals(services.getFirst()) && setup.hasOwnBackup()) {
                settings.add("backend: ['%s']".formatted(ownBackup()));
            }
            if (tier.equals(services.getFirst()) && !hasTemplate) {
                settings.add("bind: '127.0.0.1:%d'".formatted(managed.ports().getFirst()));
            }
            text.append("%s: {%s}\n".formatted(tier.name, String.join(", ", settings)));
        }
        String global = setup.limit() == Limit.TEMPLATE ? "global\nmaxconn " + MAX_CONNECTIONS + "\n" : "";
        Files.writeString(directory.resolve("template"), global + "defaults\n@defaults\n" + frontends(managed));
        List<String> haproxy = List.of(
                hasTemplate ? "template: template" : "",
                setup.limit() == Limit.SETTING ? "max_connections: " + MAX_CONNECTIONS : "",
                setup.limit() == Limit.GLOBAL_LINE ? "global: [maxconn %d]".formatted(MAX_CONNECTIONS) : "",
                "timeout: {client: 1h, server: 1h}",
                "defaults: " + defaults("1h"));
        String shared = managed.ports().stream()
                .skip(hasTemplate ? setup.frontends() : 1)
                .map("  f%1$d: {bind: '127.0.0.1:%1$d', default: web}\n"::formatted)
                .collect(joining());
        return ConfigReader.parse(
                directory.resolve("input.yaml"),
                text(text.toString())
                        .replace("  config:", "  " + String.join("\n  ", haproxy) + "\n  config:")
                        .replace("frontends:\n", "frontends:\n" + shared));
    }

    /** The queue timeout is short, because HAProxy 2.6 does not pass a queue on to its own backup servers. */
    private String plainSections() {
        String servers = services.stream()
                .flatMap(tier -> tier.ports.stream()
                        .map(port -> "server s%1$d 127.0.0.1:%1$d %2$s %3$s\n"
                                .formatted(
                                        port,
                                        "check inter 500 fastinter 100 fall 5 observe layer4 error-limit 1 on-error mark-down",
                                        tier.equals(services.getFirst()) ? "" : "backup")))
                .collect(joining());
        return """
                defaults
                timeout connect 2s
                timeout client 1h
                timeout server 1h
                timeout check 1m
                option redispatch 1
                %s
                %s
                backend web
                mode %s
                balance %s
                %s
                %s
                %s%s
                """.formatted(
                        String.join("\n", defaults("2s")),
                        frontends(reference),
                        setup.mode(),
                        setup.balance(),
                        setup.mode().equals("http") ? "retry-on conn-failure empty-response" : "",
                        setup.checksProtocol() ? "option httpchk GET /health" : "",
                        servers,
                        ownBackup());
    }
}
