package registry.it.haproxy;

import java.time.Duration;
import java.util.List;
import java.util.OptionalLong;
import java.util.concurrent.Executors;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import registry.it.Ports;
import registry.it.haproxy.Site.Instance;

/**
 * Scenarios that change the registered instances under load: deployments, a flapping check, a
 * registry outage and the loss of all instances. Each scenario leaves three backends serving
 * traffic.
 */
record Changes(Site site) {
    /** The failed requests and the HAProxy reloads that a scenario caused. */
    record Outcome(int failed, String failures, int reloads) {
        static Outcome of(OpenLoop load, int reloads) {
            return new Outcome(load.failed(), load.failures().toString(), reloads);
        }
    }

    /**
     * Returns the milliseconds from registering a new instance until it has served its first
     * request.
     */
    double registerToFirstRequest(int rate) {
        try (var load = new OpenLoop(site.front(), rate)) {
            load.runFor(Duration.ofMillis(500));
            double millis = registerUnder(load);
            load.stop();
            return millis;
        }
    }

    double registerUnder(OpenLoop load) {
        Instance fresh = site.startBackend();
        try {
            long begun = System.nanoTime();
            site.register(fresh);
            double millis = millisToFirst(load, fresh, begun);
            site.deregister(fresh);
            Site.await(() -> !site.haproxy().serving(Site.WEB).contains(fresh.port()));
            return millis;
        } finally {
            fresh.process().destroyForcibly();
        }
    }

    private static double millisToFirst(OpenLoop load, Instance instance, long begun) {
        Site.await(() -> load.firstFrom(instance.id(), begun).isPresent());
        OptionalLong first = load.firstFrom(instance.id(), begun);
        return (first.orElseThrow() - begun) / 1e6;
    }

    /**
     * Replaces all backends one at a time.
     *
     * @param drained whether each old backend is deregistered and drained before it is stopped,
     *     instead of being killed while it serves traffic
     */
    Outcome replaceAll(int rate, boolean drained) {
        int before = site.reloads();
        try (var load = new OpenLoop(site.front(), rate)) {
            load.runFor(Duration.ofMillis(500));
            for (Instance old : site.instances()) {
                Instance next = site.startBackend();
                site.register(next);
                site.awaitServing();
                if (drained) {
                    site.deregister(old);
                    site.awaitServing();
                    Site.await(() -> site.haproxy().connections(Site.WEB, old.port()) == 0);
                    old.process().destroy();
                } else {
                    Site.kill(old.process());
                    site.deregister(old);
                    site.awaitServing();
                }
                load.runFor(Duration.ofMillis(500));
            }
            load.stop();
            return Outcome.of(load, site.reloads() - before);
        }
    }

    /**
     * The cost of a flapping check.
     *
     * @param cpuPercent the CPU usage of {@code registry-haproxy}, in percent of one core
     * @param convergenceMillis the time for a status change to reach HAProxy after the flapping has
     *     stopped
     */
    record Flap(Outcome outcome, double cpuPercent, double rightMillis, int changes) {}

    /**
     * Toggles the check of one instance {@code hertz} times per second. Then sets it to critical
     * and to passing, and measures how long each change takes to reach HAProxy.
     */
    Flap flap(int rate, int hertz, Duration time) {
        Instance victim = site.instances().get(1);
        int before = site.reloads();
        var flips = new AtomicInteger();
        try (var load = new OpenLoop(site.front(), rate);
                var clock = Executors.newSingleThreadScheduledExecutor()) {
            load.runFor(Duration.ofMillis(500));
            Duration cpuBefore = site.companionFigures().cpu();
            long begun = System.nanoTime();
            clock.scheduleAtFixedRate(
                    () -> site.check(victim, flips.getAndIncrement() % 2 == 0 ? "fail" : "pass"),
                    0,
                    1_000_000 / hertz,
                    TimeUnit.MICROSECONDS);
            load.runFor(time);
            clock.shutdown();
            if (!clock.awaitTermination(30, TimeUnit.SECONDS)) {
                throw new IllegalStateException(
                        "timed out waiting for the registry to accept the check updates");
            }
            double seconds = Figures.millisSince(begun) / 1e3;
            double cpu = site.companionFigures().cpu().minus(cpuBefore).toMillis() / 10.0 / seconds;
            long last = System.nanoTime();
            site.check(victim, "fail");
            double right = site.millisUntil(victim.port(), false, last);
            last = System.nanoTime();
            site.check(victim, "pass");
            right = Math.max(right, site.millisUntil(victim.port(), true, last));
            site.awaitServing();
            load.stop();
            return new Flap(Outcome.of(load, site.reloads() - before), cpu, right, flips.get());
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            throw new IllegalStateException("interrupted", e);
        }
    }

    /**
     * The result of a registry outage.
     *
     * @param catchUpMillis the time from the agent's restart until a newly registered instance has
     *     served its first request
     */
    record Away(Outcome outcome, int served, double followsMillis) {}

    /**
     * Kills the only agent and restarts it after {@code time}. During the outage, {@code
     * registry-haproxy} is also killed and restarted.
     */
    Away registryAway(int rate, Duration time) {
        int before = site.reloads();
        Instance fresh = site.startBackend();
        try (var load = new OpenLoop(site.front(), rate)) {
            load.runFor(Duration.ofMillis(500));
            site.agent().kill();
            load.runFor(time.dividedBy(3));
            site.killCompanion();
            load.runFor(time.dividedBy(3));
            site.startCompanion();
            load.runFor(time.dividedBy(3));
            int served = site.served(site.instances());
            site.agent().restart();
            long back = System.nanoTime();
            site.register(fresh);
            double follows = millisToFirst(load, fresh, back);
            site.deregister(fresh);
            site.awaitServing();
            load.stop();
            return new Away(Outcome.of(load, site.reloads() - before), served, follows);
        } finally {
            fresh.process().destroyForcibly();
        }
    }

    /**
     * The result of all instances becoming critical and then passing again, for each {@code
     * on_empty} policy.
     *
     * @param keepFailed the number of failed requests with the {@code keep} policy
     * @param dropMillis the time until the first failed request with the {@code drop} policy
     * @param afterMillis the time until the first failed request with the {@code after} policy
     * @param recoveredMillis the time from the instances passing again until requests succeed with
     *     both {@code drop} and {@code after}
     */
    record Vanish(
            int keepFailed,
            String keepFailures,
            int kept,
            double dropMillis,
            double afterMillis,
            double recoveredMillis,
            int reloads) {}

    /**
     * Fails the checks of all instances while the service is proxied three times, once with each
     * {@code on_empty} policy.
     */
    Vanish vanish(int rate, Duration after) {
        int[] ports = Ports.free(2);
        site.change(
                site.webService("")
                        + Site.serviceEntry(
                                "dropping",
                                ports[0],
                                "service: web\non_empty: drop\ncheck: {path: /}")
                        + Site.serviceEntry(
                                "waiting",
                                ports[1],
                                "service: web\non_empty: {after: %dms}\ncheck: {path: /}"
                                        .formatted(after.toMillis())));
        List<Instance> all = site.instances();
        int reloads = site.reloads();
        try (var keep = new OpenLoop(site.front(), rate);
                var drop = new OpenLoop(ports[0], rate);
                var wait = new OpenLoop(ports[1], rate)) {
            keep.runFor(Duration.ofSeconds(1));
            if (drop.failed() + wait.failed() > 0) {
                throw new IllegalStateException(
                        "requests failed before the scenario started: "
                                + drop.failures()
                                + wait.failures());
            }
            long gone = System.nanoTime();
            all.forEach(instance -> site.check(instance, "fail"));
            Site.await(() -> firstFailure(drop, gone) > 0 && firstFailure(wait, gone) > 0);
            double dropMillis = (firstFailure(drop, gone) - gone) / 1e6;
            double afterMillis = (firstFailure(wait, gone) - gone) / 1e6;
            int kept = site.haproxy().serving(Site.WEB).size();
            keep.runFor(Duration.ofMillis(500));
            long back = System.nanoTime();
            all.forEach(instance -> site.check(instance, "pass"));
            Site.await(() -> firstGood(drop, back) > 0 && firstGood(wait, back) > 0);
            double recovered =
                    (Math.max(firstGood(drop, back), firstGood(wait, back)) - back) / 1e6;
            site.awaitServing();
            keep.stop();
            return new Vanish(
                    keep.failed(),
                    keep.failures().toString(),
                    kept,
                    dropMillis,
                    afterMillis,
                    recovered,
                    site.reloads() - reloads);
        } finally {
            site.change(site.webService(""));
        }
    }

    private static long firstFailure(OpenLoop load, long since) {
        return load.samples().stream()
                .filter(sample -> !sample.isGood() && sample.intended() - since > 0)
                .mapToLong(OpenLoop.Sample::end)
                .min()
                .orElse(0);
    }

    /**
     * Returns when the first successful request that was scheduled after {@code since} completed,
     * or 0 if there is none.
     */
    private static long firstGood(OpenLoop load, long since) {
        return load.samples().stream()
                .filter(sample -> sample.isGood() && sample.intended() - since > 0)
                .mapToLong(OpenLoop.Sample::end)
                .min()
                .orElse(0);
    }
}
