package registry.it.haproxy;

import static registry.testsupport.Waits.WAIT_SECONDS;

import java.time.Duration;
import java.util.List;
import java.util.OptionalLong;
import java.util.concurrent.Executors;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import registry.it.fixture.Ports;
import registry.it.haproxy.HaproxyEnvironment.Instance;

/**
 * Scenarios that change the registered instances under load: deployments, a flapping check, a registry outage and the
 * loss of all instances. Each scenario leaves three backends serving traffic.
 */
record ChangeScenarios(HaproxyEnvironment site) {
    /**
     * The result of a scenario.
     *
     * @param failed the number of failed requests
     * @param failures the number of failed requests of each kind, formatted as text
     * @param reloads how many times {@code registry-haproxy} reloaded HAProxy
     */
    record Outcome(int failed, String failures, int reloads) {
        static Outcome of(LoadGenerator load, int reloads) {
            return new Outcome(load.failed(), load.failures().toString(), reloads);
        }
    }

    /** Returns the milliseconds from registering a new instance until it has served its first request. */
    double registerToFirstRequest(int rate) {
        try (var load = new LoadGenerator(site.frontendPort(), rate)) {
            load.runFor(Duration.ofMillis(500));
            double millis = registerUnderLoad(load);
            load.stop();
            return millis;
        }
    }

    double registerUnderLoad(LoadGenerator load) {
        Instance newInstance = site.startBackend();
        try {
            long startNanos = System.nanoTime();
            site.register(newInstance);
            double millis = millisToFirstResponse(load, newInstance, startNanos);
            site.deregister(newInstance);
            HaproxyEnvironment.await(
                    () -> !site.haproxy().servingPorts(HaproxyEnvironment.WEB).contains(newInstance.port()));
            return millis;
        } finally {
            newInstance.process().destroyForcibly();
        }
    }

    private static double millisToFirstResponse(LoadGenerator load, Instance instance, long startNanos) {
        HaproxyEnvironment.await(
                () -> load.firstResponseWith(instance.id(), startNanos).isPresent());
        OptionalLong first = load.firstResponseWith(instance.id(), startNanos);
        return (first.orElseThrow() - startNanos) / 1e6;
    }

    /**
     * Replaces all backends one at a time.
     *
     * @param drained whether each old backend is deregistered and drained before it is stopped, instead of being killed
     *     while it serves traffic
     */
    Outcome replaceAll(int rate, boolean drained) {
        int before = site.reloadCount();
        try (var load = new LoadGenerator(site.frontendPort(), rate)) {
            load.runFor(Duration.ofMillis(500));
            for (Instance old : site.instances()) {
                Instance next = site.startBackend();
                site.register(next);
                site.awaitServing();
                if (drained) {
                    site.deregister(old);
                    site.awaitServing();
                    HaproxyEnvironment.await(() -> site.haproxy().connections(HaproxyEnvironment.WEB, old.port()) == 0);
                    old.process().destroy();
                } else {
                    HaproxyEnvironment.kill(old.process());
                    site.deregister(old);
                    site.awaitServing();
                }
                load.runFor(Duration.ofMillis(500));
            }
            load.stop();
            return Outcome.of(load, site.reloadCount() - before);
        }
    }

    /**
     * The cost of a flapping check.
     *
     * @param cpuPercent the CPU usage of {@code registry-haproxy}, in percent of one core
     * @param convergenceMillis the time for a status change to reach HAProxy after the flapping has stopped
     */
    record FlapResult(Outcome outcome, double cpuPercent, double convergenceMillis, int changes) {}

    /**
     * Toggles the check of one instance between critical and passing {@code hertz} times per second for the given time.
     * Afterward, the method measures how long one change to critical and one change to passing take to reach HAProxy.
     * The result reports the longer of these two delays.
     */
    FlapResult flap(int rate, int hertz, Duration time) {
        Instance victim = site.instances().get(1);
        int before = site.reloadCount();
        var flips = new AtomicInteger();
        try (var load = new LoadGenerator(site.frontendPort(), rate);
                var scheduler = Executors.newSingleThreadScheduledExecutor()) {
            load.runFor(Duration.ofMillis(500));
            Duration cpuBefore = site.registryHaproxyStats().cpu();
            long startNanos = System.nanoTime();
            var _ = scheduler.scheduleAtFixedRate(
                    () -> site.updateCheck(victim, flips.getAndIncrement() % 2 == 0 ? "fail" : "pass"),
                    0,
                    1_000_000 / hertz,
                    TimeUnit.MICROSECONDS);
            load.runFor(time);
            scheduler.shutdown();
            if (!scheduler.awaitTermination(WAIT_SECONDS, TimeUnit.SECONDS)) {
                throw new IllegalStateException("timed out waiting for the registry to accept the check updates");
            }
            double seconds = Measurements.millisSince(startNanos) / 1e3;
            double cpu = site.registryHaproxyStats().cpu().minus(cpuBefore).toMillis() / 10.0 / seconds;
            long last = System.nanoTime();
            site.updateCheck(victim, "fail");
            double convergenceMillis = site.millisUntil(victim.port(), false, last);
            last = System.nanoTime();
            site.updateCheck(victim, "pass");
            convergenceMillis = Math.max(convergenceMillis, site.millisUntil(victim.port(), true, last));
            site.awaitServing();
            load.stop();
            return new FlapResult(Outcome.of(load, site.reloadCount() - before), cpu, convergenceMillis, flips.get());
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            throw new IllegalStateException("interrupted", e);
        }
    }

    /**
     * The result of a registry outage.
     *
     * @param catchUpMillis the time from when the restarted agent is ready until a newly registered instance has served
     *     its first request
     */
    record OutageResult(Outcome outcome, int served, double catchUpMillis) {}

    /**
     * Kills the only agent and restarts it after {@code time}. During the outage, {@code registry-haproxy} is also
     * killed and restarted.
     */
    OutageResult registryOutage(int rate, Duration time) {
        int before = site.reloadCount();
        Instance newInstance = site.startBackend();
        try (var load = new LoadGenerator(site.frontendPort(), rate)) {
            load.runFor(Duration.ofMillis(500));
            site.agent().kill();
            load.runFor(time.dividedBy(3));
            site.killRegistryHaproxy();
            load.runFor(time.dividedBy(3));
            site.startRegistryHaproxy();
            load.runFor(time.dividedBy(3));
            int served = site.countServed(site.instances());
            site.agent().restart();
            long recoveredAt = System.nanoTime();
            site.register(newInstance);
            double catchUpMillis = millisToFirstResponse(load, newInstance, recoveredAt);
            site.deregister(newInstance);
            site.awaitServing();
            load.stop();
            return new OutageResult(Outcome.of(load, site.reloadCount() - before), served, catchUpMillis);
        } finally {
            newInstance.process().destroyForcibly();
        }
    }

    /**
     * The result of {@code failAllInstances}, which compares the {@code on_empty} policies while all instances are
     * critical.
     *
     * @param keepFailed the number of requests that failed with the {@code keep} policy
     * @param dropMillis the time from failing the checks until requests started to fail with the {@code drop} policy
     * @param afterMillis the time from failing the checks until requests started to fail with the {@code after} policy
     * @param recoveredMillis the time until requests succeeded again with both {@code drop} and {@code after}, measured
     *     from when the checks were set back to passing
     */
    record EmptyServiceResult(
            int keepFailed,
            String keepFailures,
            int kept,
            double dropMillis,
            double afterMillis,
            double recoveredMillis,
            int reloads) {}

    /**
     * Makes all instances critical and then passing again. The service is configured three times, once with each
     * {@code on_empty} policy, and each copy receives its own load.
     */
    EmptyServiceResult failAllInstances(int rate, Duration after) {
        int droppingPort = Ports.free();
        int waitingPort = Ports.free();
        // After these services are removed, registry-haproxy reloads HAProxy when their drain time
        // ends. A long drain time keeps that reload out of the reload count of a later scenario.
        String sharedLines = "service: web\ncheck: {path: /}\ndrain: 10m\n";
        site.applyServices(site.webService("on_empty: keep")
                + HaproxyEnvironment.serviceEntry("dropping", droppingPort, sharedLines + "on_empty: drop")
                + HaproxyEnvironment.serviceEntry(
                        "waiting", waitingPort, sharedLines + "on_empty: {after: " + after.toMillis() + "ms}"));
        // If the registry responds slowly, HAProxy loads the new backends without any servers.
        for (String backend : List.of("dropping", "waiting")) {
            HaproxyEnvironment.await(() -> !site.haproxy().servingPorts(backend).isEmpty());
        }
        List<Instance> all = site.instances();
        int reloads = site.reloadCount();
        try (var keep = new LoadGenerator(site.frontendPort(), rate);
                var drop = new LoadGenerator(droppingPort, rate);
                var delayedDrop = new LoadGenerator(waitingPort, rate)) {
            keep.runFor(Duration.ofSeconds(1));
            if (drop.failed() + delayedDrop.failed() > 0) {
                throw new IllegalStateException(
                        "requests failed before the scenario started: " + drop.failures() + delayedDrop.failures());
            }
            long failedAt = System.nanoTime();
            all.forEach(instance -> site.updateCheck(instance, "fail"));
            HaproxyEnvironment.await(() -> firstFailure(drop, failedAt) > 0 && firstFailure(delayedDrop, failedAt) > 0);
            double dropMillis = (firstFailure(drop, failedAt) - failedAt) / 1e6;
            double afterMillis = (firstFailure(delayedDrop, failedAt) - failedAt) / 1e6;
            int kept = site.haproxy().servingPorts(HaproxyEnvironment.WEB).size();
            keep.runFor(Duration.ofMillis(500));
            long recoveredAt = System.nanoTime();
            all.forEach(instance -> site.updateCheck(instance, "pass"));
            HaproxyEnvironment.await(
                    () -> firstSuccess(drop, recoveredAt) > 0 && firstSuccess(delayedDrop, recoveredAt) > 0);
            double recovered =
                    (Math.max(firstSuccess(drop, recoveredAt), firstSuccess(delayedDrop, recoveredAt)) - recoveredAt)
                            / 1e6;
            site.awaitServing();
            keep.stop();
            return new EmptyServiceResult(
                    keep.failed(),
                    keep.failures().toString(),
                    kept,
                    dropMillis,
                    afterMillis,
                    recovered,
                    site.reloadCount() - reloads);
        } finally {
            site.applyServices(site.webService(""));
        }
    }

    private static long firstFailure(LoadGenerator load, long since) {
        return load.samples().stream()
                .filter(sample -> !sample.isSuccess() && sample.scheduledNanos() - since > 0)
                .mapToLong(LoadGenerator.Sample::end)
                .min()
                .orElse(0);
    }

    /**
     * Returns the earliest completion time of the successful requests that were scheduled after {@code since}, or 0 if
     * there is no such request.
     */
    private static long firstSuccess(LoadGenerator load, long since) {
        return load.samples().stream()
                .filter(sample -> sample.isSuccess() && sample.scheduledNanos() - since > 0)
                .mapToLong(LoadGenerator.Sample::end)
                .min()
                .orElse(0);
    }
}
