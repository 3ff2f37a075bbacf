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
import java.util.stream.IntStream;
import org.awaitility.Awaitility;
import org.awaitility.core.ConditionTimeoutException;
import registry.it.Ports;

/**
 * Scenarios with many services whose instances are continuously deregistered and registered again.
 * The instances exist only in the catalog; nothing listens on their ports.
 */
record Scale(Site site, int services, int size, List<Integer> ports) {
    // The first changes only deregister, so about this many instances are absent at any time.
    private static final int AWAY = 60;
    private static final Duration LONGEST_LAG = Duration.ofSeconds(30);

    Scale(Site site, int services, int size) {
        this(site, services, size, IntStream.of(Ports.free(services)).boxed().toList());
    }

    /**
     * The propagation lag and the resource usage of a run.
     *
     * @param lagMillis for each change, the time from the registry's response until HAProxy has
     *     applied it
     * @param residentMegabytes the resident set size of {@code registry-haproxy} at the end of the
     *     run
     */
    record Outcome(
            List<Double> lagMillis,
            int lost,
            int reloads,
            double cpuPercent,
            double residentMegabytes) {
        @Override
        public String toString() {
            return "%d changes, %d lost, lag p50 %.0f p99 %.0f max %.0f ms, %d reloads, CPU %.1f %%, RSS %.0f MB"
                    .formatted(
                            lagMillis.size(),
                            lost,
                            Figures.share(lagMillis, 0.5),
                            Figures.share(lagMillis, 0.99),
                            Figures.max(lagMillis),
                            reloads,
                            cpuPercent,
                            residentMegabytes);
        }
    }

    Outcome follow(int perSecond, Duration time) {
        fillAndAwait();
        return measure(perSecond, time);
    }

    /** Runs {@link #measureChurn} while continuous configuration edits reload HAProxy. */
    Outcome followDuringReloads(int perSecond, Duration time) {
        fillAndAwait();
        var done = new AtomicBoolean();
        CompletableFuture<Void> edits =
                CompletableFuture.runAsync(
                        () -> {
                            for (int edit = 0; !done.get(); edit++) {
                                site.change(
                                        input(
                                                "backend: [http-response set-header X-Edit "
                                                        + edit
                                                        + "]"));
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

    /**
     * Returns the CPU usage of {@code registry-haproxy} while nothing changes, in percent of one
     * core.
     */
    double idleCpuPercent(Duration warmUp, Duration time) {
        fillAndAwait();
        pause(warmUp);
        Duration before = site.companionFigures().cpu();
        long begun = System.nanoTime();
        pause(time);
        return 100
                * site.companionFigures().cpu().minus(before).toMillis()
                / Figures.millisSince(begun);
    }

    private static void pause(Duration time) {
        Awaitility.await().pollDelay(time).atMost(time.plusMinutes(1)).until(() -> true);
    }

    private void fillAndAwait() {
        fill();
        awaitAll();
        Site.await(site::isInSync);
    }

    private Outcome measure(int perSecond, Duration time) {
        int reloads = site.reloads();
        Duration cpu = site.companionFigures().cpu();
        long begun = System.nanoTime();
        Queue<Double> lags = new ConcurrentLinkedQueue<>();
        BlockingQueue<Integer> gone = new LinkedBlockingQueue<>();
        int changes = (int) (perSecond * time.toSeconds());
        var done = new CountDownLatch(changes);
        var next = new AtomicInteger();
        try (var clock = Executors.newSingleThreadScheduledExecutor()) {
            clock.scheduleAtFixedRate(
                    () -> {
                        int number = next.getAndIncrement();
                        if (number < changes) {
                            Thread.startVirtualThread(() -> {
                                try {
                                    lags.add(change(number, gone));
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
                throw new IllegalStateException(
                        done.getCount() + " changes did not complete in time");
            }
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            throw new IllegalStateException("interrupted", e);
        }
        double seconds = Figures.millisSince(begun) / 1e3;
        var figures = site.companionFigures();
        return new Outcome(
                List.copyOf(lags),
                changes - lags.size(),
                site.reloads() - reloads,
                figures.cpu().minus(cpu).toMillis() / 10.0 / seconds,
                figures.residentBytes() / 1e6);
    }

    /**
     * Registers all instances and adds their services to the configuration of {@code
     * registry-haproxy}.
     */
    void fill() {
        for (int instance = 0; instance < services * size; instance++) {
            put(instance);
        }
        site.change(input(""));
    }

    private String input(String webSettings) {
        var input = new StringBuilder(site.webService(webSettings));
        for (int service = 0; service < services; service++) {
            input.append(
                    Site.serviceEntry(
                            name(service),
                            ports.get(service),
                            "check: {type: none}\nslots: " + 2 * size));
        }
        return input.toString();
    }

    private void awaitAll() {
        for (int service = 0; service < services; service++) {
            String name = name(service);
            try {
                Site.await(() -> site.haproxy().serving(name).size() == size);
            } catch (ConditionTimeoutException e) {
                throw new AssertionError(
                        name + ": " + site.haproxy().servers(name) + "\n" + site.logs(), e);
            }
        }
    }

    /**
     * Makes one change and returns the milliseconds until HAProxy has applied it. After the initial
     * removals, even-numbered changes deregister an instance and odd-numbered changes register one
     * again. An instance is registered again only after its removal has been observed, which could
     * otherwise be missed.
     */
    private double change(int number, BlockingQueue<Integer> gone) throws InterruptedException {
        boolean away = number % 2 == 0 || number < AWAY;
        int instance = away ? Math.floorMod(number * 7919, services * size) : gone.take();
        if (away) {
            remove(instance);
        } else {
            put(instance);
        }
        long begun = System.nanoTime();
        Awaitility.await()
                .pollInSameThread()
                .pollDelay(Duration.ofMillis(4))
                .pollInterval(Duration.ofMillis(6))
                .atMost(LONGEST_LAG)
                .until(() ->
                        site.haproxy().serving(name(instance / size)).contains(port(instance))
                                != away);
        double lag = Figures.millisSince(begun);
        if (away) {
            gone.add(instance);
        }
        return lag;
    }

    private void put(int instance) {
        site.put(
                site.agent(),
                "/v1/catalog/register",
                """
                {"Node": "node-%d", "Address": "10.0.0.1", "SkipNodeUpdate": true,
                 "Service": {"ID": "%s-%d", "Service": "%s", "Address": "10.1.0.1", "Port": %d}}
                """
                        .formatted(
                                instance % 20,
                                name(instance / size),
                                instance,
                                name(instance / size),
                                port(instance)));
    }

    private void remove(int instance) {
        site.put(
                site.agent(),
                "/v1/catalog/deregister",
                "{\"Node\": \"node-%d\", \"ServiceID\": \"%s-%d\"}"
                        .formatted(instance % 20, name(instance / size), instance));
    }

    private static String name(int service) {
        return "many-" + service;
    }

    private static int port(int instance) {
        return 10_000 + instance;
    }
}
