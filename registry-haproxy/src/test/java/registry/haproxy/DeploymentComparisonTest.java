package registry.haproxy;

import static java.util.stream.Collectors.joining;
import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;
import static registry.testsupport.Waits.WAIT_MILLIS;

import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.Socket;
import java.nio.file.Files;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.SplittableRandom;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.Executors;
import java.util.concurrent.TimeUnit;
import javax.net.ServerSocketFactory;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;
import registry.haproxy.runtime.Slot;
import registry.haproxy.runtime.UnixRuntimeApi;
import registry.haproxy.runtime.Worker;

/**
 * Applies random deployments, failures and reloads to a managed HAProxy, and to a plain one that is reloaded with
 * sorted {@code server} lines after each change. The properties are:
 *
 * <ul>
 *   <li>The managed proxy fails no request that the plain one serves. Old instances stop only after they have left
 *       HAProxy, so propagation excuses nothing.
 *   <li>Each instance keeps its slot, also across a failure.
 *   <li>A user keeps an instance that is usable at each visit. A hash may move users to new instances.
 *   <li>An instance that fails its checks gets no request.
 * </ul>
 */
final class DeploymentComparisonTest extends ControllerFixture {
    private static final long SEED = Long.getLong("registry.seed", 1);
    private static final int USERS = 16;
    private static final int MAX_INSTANCES = 4;

    enum Setup {
        STICK_TABLE(false, "mode http", "stick-table type string size 1k", "stick on req.hdr(user)"),
        COOKIE(true, "mode http", "cookie SRV insert indirect dynamic", "dynamic-cookie-key k"),
        CONSISTENT_HASH(false, "mode http", "balance hdr(user)", "hash-type consistent"),
        STATIC_WEIGHTS(false, "mode http", "balance static-rr"),
        TCP(true, "mode tcp");

        private final boolean hasAgent;
        private final String lines;

        Setup(boolean hasAgent, String... lines) {
            this.hasAgent = hasAgent;
            this.lines = String.join("\n", lines);
        }
    }

    private enum Step {
        DEPLOY_WITH_OVERLAP,
        DEPLOY_WITHOUT_OVERLAP,
        DEPLOY_AFTER_FAILED_RELEASE,
        FAIL_AND_RECOVER,
        SCALE,
        RELOAD
    }

    /** An instance, which responds with its address. */
    private record Instance(String address, int weight, BackendServer server, AgentCheckServer agent) {
        int port() {
            return server.port();
        }

        void stop() throws IOException {
            server.close();
            agent.close();
        }
    }

    private final int plainPort = RealHaproxy.freePort();
    private final int agentPort = RealHaproxy.freePort();
    private final List<Instance> started = new ArrayList<>();
    private final List<Instance> registered = new ArrayList<>();
    private final List<String> failures = new CopyOnWriteArrayList<>();
    private final Map<String, Integer> slotByAddress = new HashMap<>();
    private final Map<Integer, String> addressByUser = new HashMap<>();
    private final Map<Integer, String> cookieByUser = new HashMap<>();
    private SplittableRandom random;
    private Setup setup;
    private PlainHaproxy plain;

    @ParameterizedTest
    @EnumSource
    @Tag("verify")
    void managedProxyIsNeverWorse(Setup chosen) throws Exception {
        run(chosen, 1);
    }

    @ParameterizedTest
    @EnumSource
    @Tag("soak")
    void managedProxyIsNeverWorseInLongRun(Setup chosen) throws Exception {
        run(chosen, 3 * Integer.getInteger("registry.minutes", 1));
    }

    @AfterEach
    void stopPlainProxyAndInstances() throws IOException {
        if (plain != null) {
            plain.close();
        }
        stop(started);
    }

    private void run(Setup chosen, int rounds) throws Exception {
        setup = chosen;
        random = new SplittableRandom(31 * SEED + setup.ordinal());
        plain = new PlainHaproxy(directory, sections(plainPort, ""));
        change(startInstances(2), List.of());
        Files.writeString(directory.resolve("template"), sections(frontend, "@servers web"));
        // With few slots, they are soon reused, and sometimes run out.
        start(configWith("template: template", "web: {slots: 2}"));
        visit();
        List<Step> steps = new ArrayList<>();
        Collections.nCopies(rounds, List.of(Step.values())).forEach(steps::addAll);
        Collections.shuffle(steps, random);
        try (var client = Executors.newSingleThreadScheduledExecutor()) {
            var _ = client.scheduleWithFixedDelay(this::compare, 0, 20, TimeUnit.MILLISECONDS);
            for (int i = 0; i < steps.size(); i++) {
                try {
                    perform(steps.get(i));
                    visit();
                    assertThat(failures).isEmpty();
                } catch (AssertionError | RuntimeException e) {
                    throw new AssertionError(
                            "seed %d, steps %s, servers:%n%s"
                                    .formatted(SEED, steps.subList(0, i + 1), query("show servers state web")),
                            e);
                }
            }
        }
    }

    private void perform(Step step) throws IOException {
        switch (step) {
            case DEPLOY_WITH_OVERLAP -> deployWithOverlap(/* awaitsChecks= */ true);
            case DEPLOY_WITHOUT_OVERLAP -> replace(startRelease(), List.copyOf(registered));
            case DEPLOY_AFTER_FAILED_RELEASE -> {
                withdrawFailedRelease();
                deployWithOverlap(/* awaitsChecks= */ false);
            }
            case FAIL_AND_RECOVER -> failAndRecover();
            case SCALE -> scaleTo(random.nextInt(1, MAX_INSTANCES + 1));
            case RELOAD -> reloadManually();
        }
    }

    private void deployWithOverlap(boolean awaitsChecks) throws IOException {
        List<Instance> old = List.copyOf(registered);
        replace(startRelease(), List.of());
        if (awaitsChecks) {
            visit();
            announceShutdown(old);
        }
        replace(List.of(), old);
    }

    /** Leaves a failed check in every free slot. */
    private void withdrawFailedRelease() throws IOException {
        List<Instance> release = startInstances(Math.max(MAX_INSTANCES, slots().size() - registered.size()));
        release.forEach(instance -> instance.server().failChecks());
        replace(release, List.of());
        for (Instance instance : release) {
            awaitServer(instance.port(), Slot::hasFailedCheck);
        }
        announceShutdown(release);
        replace(List.of(), release);
        assertThat(release).allMatch(instance -> instance.server().requests() == 0);
    }

    private void announceShutdown(List<Instance> instances) {
        if (!setup.hasAgent) {
            return;
        }
        instances.forEach(instance -> instance.agent().report(pick("down 0%", "0%", "drain 0%")));
        instances.forEach(instance -> awaitServer(instance.port(), slot -> slot.weight() == 0));
    }

    /** No user visits during the failure, so none has a reason to move. */
    private void failAndRecover() throws IOException {
        scaleTo(MAX_INSTANCES);
        visit();
        List<Instance> failing = sample(MAX_INSTANCES - 1);
        change(List.of(), failing);
        await().ignoreExceptions()
                .until(() -> slots().stream().filter(slot -> !slot.isUnused()).count() == 1);
        if (random.nextBoolean()) {
            reloadManually();
        }
        for (Instance instance : failing) {
            replace(List.of(instance), List.of());
        }
    }

    private void scaleTo(int count) throws IOException {
        int growth = count - registered.size();
        replace(startInstances(Math.max(0, growth)), sample(Math.max(0, -growth)));
    }

    /** Avoids the documented moments at which a manual reload loses state. */
    private void reloadManually() throws IOException {
        awaitSettled();
        registered.forEach(instance -> awaitSavedState(instance.port(), Slot::isUp));
        await().ignoreExceptions().until(() -> {
            try (var session = new UnixRuntimeApi(directory.resolve("ha.sock")).connect()) {
                return !Worker.read(session, config("web: {}")).isSyncingTables();
            }
        });
        reload();
    }

    /** Changes the catalog, and stops the removed instances when HAProxy no longer uses them. */
    private void replace(List<Instance> added, List<Instance> removed) throws IOException {
        change(added, removed);
        await().ignoreExceptions().until(this::hasPropagated);
        stop(removed);
    }

    /** An old worker, a pending reload or a request in progress can still use a removed instance. */
    private boolean hasPropagated() throws IOException {
        String file = file();
        try (var session = new UnixRuntimeApi(directory.resolve("ha.sock")).connect()) {
            Worker worker = Worker.read(session, config("web: {}"));
            List<Integer> ports =
                    registered.stream().map(Instance::port).sorted().toList();
            return List.copyOf(serving("web")).equals(ports)
                    && file.contains("int(" + worker.version() + ")")
                    && worker.connected().isEmpty()
                    && processes().oldExcept(worker.pid()).isEmpty();
        }
    }

    private void change(List<Instance> added, List<Instance> removed) throws IOException {
        registered.addAll(added);
        registered.removeAll(removed);
        registry.atomically(() -> {
            for (Instance instance : added) {
                String fields = "\"Address\":\"%s\",\"Weights\":{\"Passing\":%d,\"Warning\":1}"
                        .formatted(instance.address(), instance.weight());
                registry.putWith("web", instance.address(), instance.port(), fields);
            }
            removed.forEach(instance -> registry.remove("web", instance.address()));
        });
        String servers = registered.stream()
                .sorted(Comparator.comparing(Instance::address))
                .map(each ->
                        "server %1$s %1$s:%2$d weight %3$d check".formatted(each.address(), each.port(), each.weight()))
                .collect(joining("\n"));
        plain.reload(sections(plainPort, servers));
    }

    private void awaitSettled() {
        for (Instance instance : registered) {
            int weight = setup.hasAgent ? 100 : instance.weight();
            awaitServer(instance.port(), slot -> slot.isUp() && !slot.isDraining() && slot.weight() == weight);
        }
        await().ignoreExceptions().until(this::hasPropagated);
        if (setup == Setup.STICK_TABLE) {
            await().until(() -> query("show table"), table -> table.endsWith("used:" + addressByUser.size()));
        }
    }

    /** Sends a request from each user, and checks that no user or instance has moved. */
    private void visit() throws IOException {
        awaitSettled();
        List<String> usable = registered.stream().map(Instance::address).toList();
        for (int user = 0; user < USERS; user++) {
            String headers = "User: %d\r\nCookie: %s\r\n".formatted(user * 7919, cookieByUser.getOrDefault(user, ""));
            String response = get(frontend, headers);
            if (response.contains("set-cookie: ")) {
                cookieByUser.put(user, response.replaceFirst("(?s).*set-cookie: ([^;]*).*", "$1"));
            }
            String address = response.lines().toList().getLast();
            assertThat(address).isIn(usable);
            String previous = addressByUser.put(user, address);
            boolean mustStay = switch (setup) {
                case STICK_TABLE, COOKIE -> true;
                case CONSISTENT_HASH -> slotByAddress.containsKey(address);
                case STATIC_WEIGHTS, TCP -> false;
            };
            if (mustStay && usable.contains(previous)) {
                assertThat(address).as("instance of user %d", user).isEqualTo(previous);
            }
        }
        for (Instance instance : registered) {
            int slot = await().ignoreExceptions()
                    .until(() -> server(instance.port()), Slot::isInService)
                    .id();
            assertThat(slot)
                    .as("slot of %s", instance.address())
                    .isEqualTo(slotByAddress.computeIfAbsent(instance.address(), _ -> slot));
        }
    }

    private void compare() {
        String response = get(frontend, "");
        if (!response.startsWith("HTTP/1.1 200") && get(plainPort, "").startsWith("HTTP/1.1 200")) {
            failures.add(response.lines().findFirst().orElse(""));
        }
    }

    private static String get(int port, String headers) {
        try (var socket = new Socket(InetAddress.getLoopbackAddress(), port)) {
            socket.setSoTimeout(WAIT_MILLIS);
            return request(socket, "/", headers + "Connection: close\r\n");
        } catch (IOException e) {
            return e.toString();
        }
    }

    private String sections(int port, String servers) {
        String agent = setup.hasAgent ? "agent-check agent-inter 300ms agent-port " + agentPort : "";
        return """
        listen web
            bind 127.0.0.1:%d
            timeout connect 5s
            timeout client 50s
            timeout server 50s
            timeout check 15s
            balance roundrobin
            option redispatch 1
            option httpchk GET /health
            default-server inter 3s %s
        %s
        %s
        """.formatted(port, agent, setup.lines, servers);
    }

    private List<Instance> startRelease() throws IOException {
        return startInstances(random.nextInt(1, MAX_INSTANCES + 1));
    }

    private List<Instance> startInstances(int count) throws IOException {
        List<Instance> instances = new ArrayList<>();
        int weight = random.nextInt(1, 4);
        while (instances.size() < count) {
            String address = "127.1.%d.%d".formatted(started.size() / 250, started.size() % 250 + 1);
            // The fixture identifies a server by its port alone.
            var endpoint = new InetSocketAddress(InetAddress.ofLiteral(address), RealHaproxy.freePort());
            var server = new BackendServer(address, endpoint, ServerSocketFactory.getDefault(), Duration.ZERO);
            // Each of these replies undoes only a part of an earlier instance's report.
            var agent = new AgentCheckServer(address, agentPort, pick("100%", "up"));
            instances.add(new Instance(address, weight, server, agent));
            started.add(instances.getLast());
        }
        return instances;
    }

    private static void stop(List<Instance> instances) throws IOException {
        for (Instance instance : instances) {
            instance.stop();
        }
    }

    private List<Instance> sample(int count) {
        List<Instance> shuffled = new ArrayList<>(registered);
        Collections.shuffle(shuffled, random);
        return shuffled.subList(0, count);
    }

    private String pick(String... choices) {
        return choices[random.nextInt(choices.length)];
    }

    private List<Slot> slots() throws IOException {
        return Slot.parse(query("show servers state")).get("web");
    }

    private String query(String command) {
        return RealHaproxy.send(directory.resolve("ha.sock"), command).orElse("");
    }
}
