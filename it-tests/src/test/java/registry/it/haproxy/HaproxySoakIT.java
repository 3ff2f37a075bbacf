package registry.it.haproxy;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Deque;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.SplittableRandom;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.locks.LockSupport;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.CleanupMode;
import org.junit.jupiter.api.io.TempDir;
import registry.it.fixture.AgentProcess;
import registry.it.fixture.Ports;
import registry.it.fixture.Soak;
import registry.it.haproxy.EchoClient.Protocol;
import registry.it.haproxy.TrafficAudit.Message;

/**
 * A soak test that runs random deployments, configuration edits, reloads and restarts under load. The load comes from
 * HTTP/1.1, HTTP/2, WebSocket and TCP clients that never retry. {@link TrafficAudit} decides which failures are
 * allowed.
 */
@Tag("soak")
final class HaproxySoakIT {
    private static final long SEED = Long.getLong("registry.seed", 1);
    private static final Duration DRAIN_TIMEOUT = Duration.ofSeconds(5);
    private static final int MIN_INSTANCES = 2;
    private static final int MAX_INSTANCES = 6;
    private static final int CLIENTS_PER_PROTOCOL = 3;

    private static final String TCP_SERVICE = "db";
    private static final List<String> SERVICES = List.of("shop", "api", TCP_SERVICE);

    @AutoClose
    private final AgentProcess agent = AgentProcess.agent().start();

    @TempDir(cleanup = CleanupMode.ON_SUCCESS)
    Path tempDir;

    private final SplittableRandom random = new SplittableRandom(SEED);
    private final TrafficAudit audit = new TrafficAudit(DRAIN_TIMEOUT);
    private final int tcpPort = Ports.free();
    private final Map<String, List<EchoBackend>> instances = new HashMap<>();

    /**
     * The instances that have been removed from their service. Unless the test killed them, they keep running for a
     * while, so that the test can detect requests that HAProxy still sends to them.
     */
    private final Deque<EchoBackend> departed = new ArrayDeque<>();

    /** The ports of stopped instances, which any service may reuse. */
    private final Deque<Integer> freedPorts = new ArrayDeque<>();

    private final Deque<String> history = new ArrayDeque<>();
    private HaproxyEnvironment site;
    private final Set<String> canaries = new HashSet<>();
    private int started;
    private int canaryPercent = 20;
    private int serverTimeoutSeconds = 100;
    private int shopGeneration;
    private volatile boolean stopped;

    @Test
    void clientsSeeOnlyAllowedFailures() throws Exception {
        site = HaproxyEnvironment.start(tempDir, agent, this::writeConfig);
        try (ExecutorService clients = Executors.newVirtualThreadPerTaskExecutor()) {
            try {
                for (String service : SERVICES) {
                    while (instancesOf(service).size() < MIN_INSTANCES) {
                        addInstance(service);
                    }
                    startClients(clients, service);
                }
                Instant end = Instant.now().plus(Soak.LENGTH);
                while (Instant.now().isBefore(end) && audit.violations().isEmpty()) {
                    runRandomAction();
                    stopDepartedInstances();
                    pause(random.nextInt(1_000));
                }
                SERVICES.forEach(this::awaitServing);
            } finally {
                stopped = true;
                history.forEach(System.out::println);
            }
        } finally {
            site.close();
            for (EchoBackend backend : Stream.concat(
                            instances.values().stream().flatMap(List::stream), departed.stream())
                    .toList()) {
                backend.close();
            }
        }
        System.out.println("messages: " + audit.counts());
        assertThat(audit.violations()).as("seed %d, logs in %s", SEED, tempDir).isEmpty();
        for (Protocol protocol : Protocol.values()) {
            assertThat(audit.counts()).containsKey(protocol + " ok");
        }
    }

    private void writeConfig(HaproxyEnvironment target) {
        target.writeConfig(
                "global: [log stdout format iso local0 notice]\ntimeout: {server: %ds}".formatted(serverTimeoutSeconds),
                """
                frontends:
                  web: {bind: "127.0.0.1:%1$d"}
                services:
                  %2$s:
                    service: shop
                    route: {frontend: web, hosts: [shop]}
                    check: {path: /health}
                    split: [{tags: [canary], percent: %3$d}]
                    drain: %4$ds
                  api:
                    route: {frontend: web, hosts: [api]}
                    balance: leastconn
                    drain: %4$ds
                  db:
                    mode: tcp
                    bind: 127.0.0.1:%5$d
                    slots: 4
                    drain: %4$ds
                """.formatted(
                        target.frontendPort(), backendOf("shop"), canaryPercent, DRAIN_TIMEOUT.toSeconds(), tcpPort));
    }

    private String backendOf(String service) {
        return service.equals("shop") ? "shop" + shopGeneration : service;
    }

    private List<EchoBackend> instancesOf(String service) {
        return instances.computeIfAbsent(service, _ -> new ArrayList<>());
    }

    private void runRandomAction() throws IOException {
        String service = SERVICES.get(random.nextInt(SERVICES.size()));
        switch (random.nextInt(16)) {
            case 0, 1, 2, 3, 4, 5, 6 -> deploy(service);
            case 7, 8 -> {
                record("reload HAProxy");
                site.reloadHaproxy();
            }
            case 9, 10 -> {
                canaryPercent = List.of(0, 5, 50, 100).get(random.nextInt(4));
                edit("set the canary to " + canaryPercent + " percent");
            }
            case 11, 12 -> {
                serverTimeoutSeconds++;
                edit("change an option that needs a reload");
            }
            case 13 -> audit.renaming("shop", this::renameShop);
            case 14 -> {
                record("restart the agent");
                agent.kill();
                agent.restart();
            }
            default -> audit.restarting(this::restartRegistryHaproxy);
        }
    }

    /** Randomly adds an instance, removes one, does both, or does nothing. */
    private void deploy(String service) throws IOException {
        List<EchoBackend> running = instancesOf(service);
        if (running.size() == MIN_INSTANCES || (running.size() < MAX_INSTANCES && random.nextBoolean())) {
            addInstance(service);
        }
        if (random.nextInt(3) == 0) {
            return;
        }
        EchoBackend backend = running.remove(random.nextInt(running.size()));
        audit.leaving(backend.name());
        departed.add(backend);
        switch (random.nextInt(3)) {
            case 0 -> {
                record("kill " + backend.name());
                audit.killing(backend.name(), backend::close);
            }
            case 1 -> {
                record("start maintenance of " + backend.name());
                put("/v1/agent/service/maintenance/" + backend.name() + "?enable=true", "");
            }
            default -> {}
        }
        pause(random.nextInt(1_000));
        record("deregister " + backend.name());
        put("/v1/agent/service/deregister/" + backend.name(), "");
    }

    private void addInstance(String service) throws IOException {
        int port = freedPorts.isEmpty() ? Ports.free() : freedPorts.remove();
        var backend = new EchoBackend(service + "-" + ++started, port);
        instancesOf(service).add(backend);
        if (random.nextInt(3) == 0) {
            canaries.add(backend.name());
        }
        record("register " + backend.name() + " on port " + port);
        put("/v1/agent/service/register", """
                {"ID": "%s", "Name": "%s", "Address": "127.0.0.1", "Port": %d, "Tags": ["%s"]}
                """.formatted(
                        backend.name(), service, port, canaries.contains(backend.name()) ? "canary" : "stable"));
        awaitServing(service);
    }

    private void put(String path, String body) {
        site.put(agent, path, body);
    }

    private void awaitServing(String service) {
        // A subset with 0 percent is out of service unless the other subset is empty.
        List<EchoBackend> weighted = instancesOf(service).stream()
                .filter(each -> !hasZeroPercent(each))
                .toList();
        Set<Integer> ports = (weighted.isEmpty() ? instancesOf(service) : weighted)
                .stream().map(EchoBackend::port).collect(Collectors.toSet());
        HaproxyEnvironment.await(
                () -> site.haproxy().servingPorts(backendOf(service)).equals(ports));
    }

    private boolean hasZeroPercent(EchoBackend backend) {
        return backend.name().startsWith("shop-") && canaryPercent == (canaries.contains(backend.name()) ? 0 : 100);
    }

    private void stopDepartedInstances() throws IOException {
        while (!departed.isEmpty()
                && audit.isObservationComplete(departed.peek().name())) {
            EchoBackend backend = departed.remove();
            backend.close();
            freedPorts.add(backend.port());
        }
    }

    private void edit(String description) {
        record(description);
        writeConfig(site);
        site.reloadRegistryHaproxy();
    }

    private void renameShop() {
        shopGeneration++;
        edit("rename the backend of shop to " + backendOf("shop"));
        awaitServing("shop");
        HaproxyEnvironment.await(site::isInSync);
    }

    private void restartRegistryHaproxy() {
        if (random.nextBoolean()) {
            record("kill registry-haproxy");
            site.killRegistryHaproxy();
        } else {
            record("stop registry-haproxy");
            site.stopRegistryHaproxy();
        }
        site.startRegistryHaproxy();
        HaproxyEnvironment.await(site::hasRegistryHaproxyStarted);
    }

    private void record(String action) {
        instancesOf("shop").stream().filter(this::hasZeroPercent).forEach(backend -> audit.withholding(backend.name()));
        history.add(Instant.now() + " " + action);
        if (history.size() > 40) {
            history.remove();
        }
    }

    private void startClients(ExecutorService clients, String service) {
        List<Protocol> protocols = service.equals(TCP_SERVICE)
                ? List.of(Protocol.TCP)
                : List.of(Protocol.HTTP1, Protocol.HTTP2, Protocol.WEBSOCKET);
        for (Protocol protocol : protocols) {
            for (int count = 0; count < CLIENTS_PER_PROTOCOL; count++) {
                SplittableRandom clientRandom = random.split();
                clients.execute(() -> {
                    while (!stopped) {
                        useConnection(protocol, service, clientRandom);
                    }
                });
            }
        }
    }

    /** Opens a connection and sends a random number of messages on it. Stops early if a message fails. */
    private void useConnection(Protocol protocol, String service, SplittableRandom clientRandom) {
        Instant connected = Instant.now();
        var message = new Message(protocol, service, connected, connected, null);
        try (var client = new EchoClient(protocol, protocol == Protocol.TCP ? tcpPort : site.frontendPort(), service)) {
            String peer = null;
            for (int remaining = clientRandom.nextBoolean() ? 1 : clientRandom.nextInt(600);
                    remaining > 0 && client.isReusable() && !stopped;
                    remaining--) {
                message = new Message(protocol, service, connected, Instant.now(), peer);
                String path = clientRandom.nextInt(50) == 0 ? "/delay/" + clientRandom.nextInt(1_500) : "/";
                String instance = client.send(clientRandom.nextBoolean() ? "GET" : "POST", path);
                audit.succeeded(message, instance);
                peer = protocol.isTunnel() ? instance : null;
                pause(clientRandom.nextInt(100) == 0 ? 2_000 : clientRandom.nextInt(100));
            }
        } catch (IOException e) {
            audit.failed(message, e);
            pause(100);
        }
    }

    /** Sleeps for the given time to pace the actions and the clients. No assertion depends on these pauses. */
    private static void pause(int millis) {
        LockSupport.parkNanos(Duration.ofMillis(millis).toNanos());
    }
}
