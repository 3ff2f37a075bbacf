package registry.it.haproxy;

import java.time.Duration;
import java.util.List;
import java.util.Queue;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.Executors;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicInteger;
import org.awaitility.Awaitility;
import org.awaitility.core.ConditionTimeoutException;
import registry.it.fixture.Ports;

/**
 * Scenarios with many services whose instances are continuously deregistered and registered again. The instances exist
 * only in the catalog; nothing listens on their ports.
 */
record ScaleScenarios(HaproxyEnvironment site, int services, int instancesPerService, List<Integer> ports) {
    // A run starts by deregistering this many instances. It then alternates between deregistering
    // and registering, so the number of deregistered instances stays about the same.
    private static final int ABSENT_INSTANCES = 60;
    private static final Duration PROPAGATION_TIMEOUT = Duration.ofSeconds(30);

    ScaleScenarios(HaproxyEnvironment site, int services, int instancesPerService) {
        this(site, services, instancesPerService, Ports.free(services));
    }

    /**
     * The propagation lag and the resource usage of a run.
     *
     * @param lagMillis for each change, the time from the registry's response until HAProxy has applied it
     * @param residentMegabytes the resident set size of {@code registry-haproxy} at the end of the run
     */
    record Outcome(List<Double> lagMillis, int lost, int reloads, double cpuPercent, double residentMegabytes) {
        @Override
        public String toString() {
            return "%d changes, %d lost, lag p50 %.0f p99 %.0f max %.0f ms, %d reloads, CPU %.1f %%, RSS %.0f MB"
                    .formatted(
                            lagMillis.size(),
                            lost,
                            Measurements.quantile(lagMillis, 0.5),
                            Measurements.quantile(lagMillis, 0.99),
                            Measurements.max(lagMillis),
                            reloads,
                            cpuPercent,
                            residentMegabytes);
        }
    }

    Outcome measureChurn(int perSecond, Duration time) {
        populateAndAwait();
        return measure(perSecond, time);
    }

    /** Runs {@link #measureChurn} while continuous configuration edits reload HAProxy. */
    Outcome measureChurnDuringReloads(int perSecond, Duration time) {
        populateAndAwait();
        var done = new AtomicBoolean();
        CompletableFuture<Void> edits = CompletableFuture.runAsync(
                () -> {
                    for (int edit = 0; !done.get(); edit++) {
                        site.applyServices(serviceEntries("backend: [http-response set-header X-Edit " + edit + "]"));
                    }
                },
                Thread::startVirtualThread);
        try {
            return measure(perSecond, time);
        } finally {
            done.set(true);
            edits.join();
        }
    }

    /** Returns the CPU usage of {@code registry-haproxy} while nothing changes, in percent of one core. */
    double idleCpuPercent(Duration warmUp, Duration time) {
        populateAndAwait();
        pause(warmUp);
        Duration before = site.registryHaproxyStats().cpu();
        long startNanos = System.nanoTime();
        pause(time);
        return 100 * site.registryHaproxyStats().cpu().minus(before).toMillis() / Measurements.millisSince(startNanos);
    }

    private static void pause(Duration time) {
        Awaitility.await().pollDelay(time).atMost(time.plusMinutes(1)).until(() -> true);
    }

    private void populateAndAwait() {
        populate();
        awaitAll();
        HaproxyEnvironment.await(site::isInSync);
    }

    private Outcome measure(int perSecond, Duration time) {
        int reloads = site.reloadCount();
        Duration cpu = site.registryHaproxyStats().cpu();
        long startNanos = System.nanoTime();
        Queue<Double> lags = new ConcurrentLinkedQueue<>();
        BlockingQueue<Integer> removed = new LinkedBlockingQueue<>();
        int changes = (int) (perSecond * time.toSeconds());
        var done = new CountDownLatch(changes);
        var next = new AtomicInteger();
        try (var scheduler = Executors.newSingleThreadScheduledExecutor()) {
            var _ = scheduler.scheduleAtFixedRate(
                    () -> {
                        int number = next.getAndIncrement();
                        if (number < changes) {
                            Thread.startVirtualThread(() -> {
                                try {
                                    lags.add(change(number, removed));
                                } catch (InterruptedException e) {
                                    Thread.currentThread().interrupt();
                                } finally {
                                    done.countDown();
                                }
                            });
                        }
                    },
                    0,
                    1_000_000 / perSecond,
                    TimeUnit.MICROSECONDS);
            if (!done.await(time.toSeconds() * 3 + 90, TimeUnit.SECONDS)) {
                throw new IllegalStateException(done.getCount() + " changes did not complete in time");
            }
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            throw new IllegalStateException("interrupted", e);
        }
        double seconds = Measurements.millisSince(startNanos) / 1e3;
        var stats = site.registryHaproxyStats();
        return new Outcome(
                List.copyOf(lags),
                changes - lags.size(),
                site.reloadCount() - reloads,
                stats.cpu().minus(cpu).toMillis() / 10.0 / seconds,
                stats.residentBytes() / 1e6);
    }

    /** Registers all instances and adds their services to the configuration of {@code registry-haproxy}. */
    void populate() {
        for (int instance = 0; instance < services * instancesPerService; instance++) {
            register(instance);
        }
        site.applyServices(serviceEntries(""));
    }

    private String serviceEntries(String webSettings) {
        var entries = new StringBuilder(site.webService(webSettings));
        for (int service = 0; service < services; service++) {
            entries.append(HaproxyEnvironment.serviceEntry(
                    name(service), ports.get(service), "check: {type: none}\nslots: " + 2 * instancesPerService));
        }
        return entries.toString();
    }

    private void awaitAll() {
        for (int service = 0; service < services; service++) {
            String name = name(service);
            try {
                HaproxyEnvironment.await(() -> site.haproxy().servingPorts(name).size() == instancesPerService);
            } catch (ConditionTimeoutException e) {
                throw new AssertionError(name + ": " + site.haproxy().servers(name) + "\n" + site.logs(), e);
            }
        }
    }

    /**
     * Deregisters or registers one instance, and returns the milliseconds until HAProxy has applied the change. The
     * first {@code ABSENT_INSTANCES} changes are deregistrations. After that, even-numbered changes are deregistrations
     * and odd-numbered changes are registrations.
     *
     * <p>An instance is registered again only after HAProxy has removed it. Otherwise, the measurement of the removal
     * could miss the change.
     */
    private double change(int number, BlockingQueue<Integer> removed) throws InterruptedException {
        boolean isRemoval = number % 2 == 0 || number < ABSENT_INSTANCES;
        int instance = isRemoval ? Math.floorMod(number * 7919, services * instancesPerService) : removed.take();
        if (isRemoval) {
            deregister(instance);
        } else {
            register(instance);
        }
        long startNanos = System.nanoTime();
        Awaitility.await()
                .pollInSameThread()
                .pollDelay(Duration.ofMillis(4))
                .pollInterval(Duration.ofMillis(6))
                .atMost(PROPAGATION_TIMEOUT)
                .until(() -> site.haproxy()
                                .servingPorts(name(instance / instancesPerService))
                                .contains(port(instance))
                        != isRemoval);
        double lag = Measurements.millisSince(startNanos);
        if (isRemoval) {
            removed.add(instance);
        }
        return lag;
    }

    private void register(int instance) {
        site.put(site.agent(), "/v1/catalog/register", """
                {"Node": "node-%d", "Address": "10.0.0.1", "SkipNodeUpdate": true,
                 "Service": {"ID": "%s-%d", "Service": "%s", "Address": "10.1.0.1", "Port": %d}}
                """.formatted(
                        instance % 20,
                        name(instance / instancesPerService),
                        instance,
                        name(instance / instancesPerService),
                        port(instance)));
    }

    private void deregister(int instance) {
        site.put(
                site.agent(),
                "/v1/catalog/deregister",
                "{\"Node\": \"node-%d\", \"ServiceID\": \"%s-%d\"}"
                        .formatted(instance % 20, name(instance / instancesPerService), instance));
    }

    private static String name(int service) {
        return "many-" + service;
    }

    private static int port(int instance) {
        return 10_000 + instance;
    }
}
