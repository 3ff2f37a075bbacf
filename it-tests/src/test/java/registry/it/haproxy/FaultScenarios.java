package registry.it.haproxy;

import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import registry.it.fixture.AgentProcess;
import registry.it.haproxy.HaproxyEnvironment.Instance;

/**
 * Scenarios that kill or freeze backends and agents under load and measure the effect on requests. Each scenario
 * restores the environment afterward.
 */
record FaultScenarios(HaproxyEnvironment site) {
    private static final Duration LOAD_BEFORE_FAULT = Duration.ofMillis(500);
    private static final Duration LOAD_AFTER_REMOVAL = Duration.ofSeconds(1);

    /**
     * The effect of a fault on requests.
     *
     * @param removalMillis the time from the fault until HAProxy stops sending requests to the affected instance
     */
    record Outcome(double removalMillis, int failed, Map<String, Long> failures, int sent, String latencies) {
        @Override
        public String toString() {
            return "removed after %.0f ms, %d of %d requests failed %s, %s"
                    .formatted(removalMillis, failed, sent, failures, latencies);
        }
    }

    Outcome killBackend(int rate) {
        Instance victim = site.instances().get(1);
        return measureFault(rate, victim, () -> HaproxyEnvironment.kill(victim.process()), () -> site.restart(victim));
    }

    Outcome freezeBackend(int rate) {
        Instance victim = site.instances().get(1);
        return measureFault(
                rate,
                victim,
                () -> HaproxyEnvironment.signal(victim.process(), "STOP"),
                () -> HaproxyEnvironment.signal(victim.process(), "CONT"));
    }

    /** Kills a backend together with the first agent, which is the one that {@code registry-haproxy} queries. */
    Outcome killNode(int rate) {
        Instance victim = site.instances().get(1);
        AgentProcess agent = site.agent();
        return measureFault(
                rate,
                victim,
                () -> {
                    agent.process().destroyForcibly();
                    HaproxyEnvironment.kill(victim.process());
                    agent.kill();
                },
                () -> {
                    agent.restart();
                    site.restart(victim);
                });
    }

    Outcome freezeNode(int rate) {
        Instance victim = site.instances().get(1);
        return measureFault(
                rate,
                victim,
                () -> {
                    site.agent().signal("STOP");
                    HaproxyEnvironment.signal(victim.process(), "STOP");
                },
                () -> {
                    site.agent().signal("CONT");
                    HaproxyEnvironment.signal(victim.process(), "CONT");
                });
    }

    private Outcome measureFault(int rate, Instance victim, Runnable injectFault, Runnable removeFault) {
        try (var load = new LoadGenerator(site.frontendPort(), rate)) {
            load.runFor(LOAD_BEFORE_FAULT);
            long startNanos = System.nanoTime();
            injectFault.run();
            double removalMillis = site.millisUntil(victim.port(), false, startNanos);
            load.runFor(LOAD_AFTER_REMOVAL);
            load.stop();
            return new Outcome(
                    removalMillis,
                    load.failed(),
                    load.failures(),
                    load.sent(),
                    "p50 %.1f p99 %.1f max %.0f ms"
                            .formatted(load.latencyMillis(0.5), load.latencyMillis(0.99), load.latencyMillis(1)));
        } finally {
            removeFault.run();
            site.awaitServing();
        }
    }

    /**
     * The result of repeatedly setting checks to critical and back to passing.
     *
     * @param removalMillis the times from reporting a critical status until HAProxy has removed the instance
     * @param restoreMillis the times from reporting a passing status until HAProxy has restored the instance
     * @param failed the number of failed requests
     */
    record CheckResult(List<Double> removalMillis, List<Double> restoreMillis, int failed) {}

    CheckResult failChecks(int times, int rate) {
        List<Double> removalMillis = new ArrayList<>();
        List<Double> restoreMillis = new ArrayList<>();
        try (var load = new LoadGenerator(site.frontendPort(), rate)) {
            for (int i = 0; i < times; i++) {
                Instance instance = site.instances().get(i % site.instances().size());
                long failed = System.nanoTime();
                site.updateCheck(instance, "fail");
                removalMillis.add(site.millisUntil(instance.port(), false, failed));
                long passed = System.nanoTime();
                site.updateCheck(instance, "pass");
                restoreMillis.add(site.millisUntil(instance.port(), true, passed));
            }
            load.stop();
            return new CheckResult(removalMillis, restoreMillis, load.failed());
        }
    }
}
