package registry.it.haproxy;

import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.SplittableRandom;
import java.util.TreeSet;
import java.util.concurrent.locks.LockSupport;
import org.awaitility.core.ConditionTimeoutException;
import registry.it.fixture.Ports;
import registry.it.haproxy.HaproxyEnvironment.Instance;

/**
 * Scenarios for configuration changes that require a reload, and for HAProxy restarts that {@code registry-haproxy} did
 * not initiate.
 */
record ReloadScenarios(HaproxyEnvironment site, SplittableRandom random) {
    private static final int MAX_EXTRA_SERVICES = 6;
    private static final int REQUEST_COUNT = 60;

    /**
     * The result of {@code runBursts}. A burst is a series of configuration changes in quick succession.
     *
     * @param errors a description of each burst after which HAProxy did not end up with the final configuration
     * @param reloads the total number of HAProxy reloads
     */
    record BurstResult(List<String> errors, int reloads, int failed, String failures) {}

    /**
     * Runs bursts of configuration changes under load. Each burst writes two to six configurations up to 120 ms apart,
     * and sends SIGHUP after each.
     */
    BurstResult runBursts(int count, int rate) {
        List<Integer> ports = Ports.free(MAX_EXTRA_SERVICES);
        List<String> errors = new ArrayList<>();
        int before = site.reloadCount();
        try (var load = new LoadGenerator(site.frontendPort(), rate)) {
            for (int burst = 1; burst <= count; burst++) {
                Map<String, Integer> extras = new LinkedHashMap<>();
                for (int steps = random.nextInt(2, 7); steps > 0; steps--) {
                    extras = randomExtraServices(ports);
                    site.writeServices(serviceEntries(extras));
                    site.reloadRegistryHaproxy();
                    LockSupport.parkNanos(random.nextLong(120_000_000));
                }
                if (!converges(extras)) {
                    errors.add("burst %d: expected %s, but HAProxy has %s"
                            .formatted(burst, extras.keySet(), site.haproxy().proxies()));
                }
            }
            load.stop();
            return new BurstResult(
                    errors,
                    site.reloadCount() - before,
                    load.failed(),
                    load.failures().toString());
        }
    }

    private Map<String, Integer> randomExtraServices(List<Integer> ports) {
        Map<String, Integer> extras = new LinkedHashMap<>();
        for (int port : ports) {
            if (random.nextBoolean()) {
                extras.put("extra-%d-%d".formatted(port, random.nextInt(3)), port);
            }
        }
        return extras;
    }

    private String serviceEntries(Map<String, Integer> extras) {
        var services = new StringBuilder(site.webService(""));
        extras.forEach((key, port) ->
                services.append(HaproxyEnvironment.serviceEntry(key, port, "service: web\ncheck: {path: /}")));
        return services.toString();
    }

    /**
     * Waits for HAProxy to load a configuration that contains exactly {@code web} and the given extra services. Returns
     * false if the wait times out or if an extra service does not respond.
     */
    private boolean converges(Map<String, Integer> extras) {
        var expected = new TreeSet<>(extras.keySet());
        expected.add(HaproxyEnvironment.WEB);
        try {
            HaproxyEnvironment.await(() -> frontends().equals(expected) && site.isInSync());
            return extras.values().stream()
                            .allMatch(port ->
                                    LoadGenerator.send(loopback(port), 0).isSuccess())
                    && frontends().equals(expected);
        } catch (ConditionTimeoutException e) {
            return false;
        }
    }

    private TreeSet<String> frontends() {
        var names = new TreeSet<String>();
        site.haproxy().proxies().forEach(proxy -> {
            if (proxy.endsWith(":in/FRONTEND")) {
                names.add(proxy.replaceFirst(":in/.*", ""));
            }
        });
        return names;
    }

    /**
     * The processes that keep running while HAProxy is killed and restarted:
     *
     * <ul>
     *   <li>{@code ALL}: the agent and {@code registry-haproxy};
     *   <li>{@code NO_REGISTRY}: only {@code registry-haproxy};
     *   <li>{@code NONE}: neither process.
     * </ul>
     */
    enum RunningProcesses {
        ALL,
        NO_REGISTRY,
        NONE
    }

    /**
     * Replaces an instance, then kills HAProxy and starts it again. Returns a description of each error in the first 60
     * requests. An instance that serves none of them also counts as an error.
     */
    List<String> restartHaproxy(RunningProcesses running) {
        Instance old = site.instances().getFirst();
        Instance newInstance = site.startBackend();
        site.register(newInstance);
        site.deregister(old);
        site.awaitServing();
        HaproxyEnvironment.await(() -> site.haproxyConfig().contains(":" + newInstance.port() + " id")
                && !site.haproxyConfig().contains(":" + old.port() + " id"));
        old.process().destroyForcibly();
        if (running != RunningProcesses.ALL) {
            site.agent().kill();
        }
        if (running == RunningProcesses.NONE) {
            site.killRegistryHaproxy();
        }
        site.killHaproxy();
        site.startHaproxy();
        // The servers have an HTTP check, so they start as down.
        site.awaitServing();
        List<String> errors = checkFirstResponses();
        if (running == RunningProcesses.NONE) {
            site.startRegistryHaproxy();
        }
        if (running != RunningProcesses.ALL) {
            site.agent().restart();
        }
        site.awaitServing();
        return errors;
    }

    private List<String> checkFirstResponses() {
        var expected = new TreeSet<String>();
        site.instances().forEach(instance -> expected.add(instance.id()));
        var seen = new TreeSet<String>();
        List<String> errors = new ArrayList<>();
        InetSocketAddress frontend = loopback(site.frontendPort());
        LoadGenerator.Sample[] first = new LoadGenerator.Sample[1];
        HaproxyEnvironment.await(() -> {
            first[0] = LoadGenerator.send(frontend, System.nanoTime());
            return !first[0].failure().equals("refused");
        });
        LoadGenerator.Sample sample = first[0];
        for (int number = 1; number <= REQUEST_COUNT; number++) {
            if (!sample.isSuccess()) {
                errors.add("request " + number + ": " + sample.failure());
            } else if (!expected.contains(sample.text())) {
                errors.add("request " + number + ": served by unexpected instance " + sample.text());
            }
            seen.add(sample.text());
            sample = LoadGenerator.send(frontend, System.nanoTime());
        }
        expected.removeAll(seen);
        expected.forEach(unused -> errors.add("no request was served by " + unused));
        return errors;
    }

    private static InetSocketAddress loopback(int port) {
        return new InetSocketAddress(InetAddress.getLoopbackAddress(), port);
    }
}
