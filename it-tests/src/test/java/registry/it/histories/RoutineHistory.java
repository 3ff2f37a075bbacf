package registry.it.histories;

import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.locks.Lock;
import java.util.concurrent.locks.ReadWriteLock;
import java.util.concurrent.locks.ReentrantReadWriteLock;
import org.opentest4j.TestAbortedException;
import registry.it.histories.Routine.Step;

/**
 * One run of routine steps on a new {@link Site}. After each step, it checks that:
 *
 * <ol>
 *   <li>No request has failed or reached a backup, and no sticky client has moved.
 *   <li>The site settles, and the health summary then has no problem.
 *   <li>No notification was sent and the health history shows no failure, unless the step
 *       {@linkplain Routine#allowsAlarms allows that}.
 * </ol>
 */
final class RoutineHistory {
    /** The limit of the promise in "Restart an agent" in docs/guides/maintenance.md. */
    private static final Duration MAX_DOWNTIME = Duration.ofSeconds(5);

    private static final int MAX_ATTEMPTS = 3;

    /**
     * Keeps restarts short while histories run concurrently, by giving each the CPU time that other JVMs would need to
     * start. A restart holds the write lock, and the start of a site holds the read lock.
     */
    private static final ReadWriteLock jvmStarts = new ReentrantReadWriteLock(/* fair= */ true);

    private final Site site;
    private final Routine routine;
    private String position = "the setup";
    private int stepNumber;

    private RoutineHistory(Site site, Choices choices) {
        this.site = site;
        routine = new Routine(site, choices);
    }

    /**
     * Runs a history, and saves its logs in {@code target/routine-logs/NAME}. If it fails in a step whose restart
     * exceeded {@link #MAX_DOWNTIME}, the host did not keep up, and the history is repeated.
     */
    static void run(String name, long seed, Setup setup, List<Step> steps) throws IOException, InterruptedException {
        for (int attempt = 1; ; attempt++) {
            Path logs = Path.of("target", "routine-logs", attempt == 1 ? name : name + "-attempt-" + attempt);
            long startNanos = System.nanoTime();
            var choices = new Choices(seed);
            try (var cluster = new OperatedCluster(/* cleansUpDeadServers= */ false);
                    var site = new Site(cluster, setup, choices)) {
                cluster.note("%s %s", setup, steps);
                var history = new RoutineHistory(site, choices);
                try {
                    history.perform(steps);
                    System.out.printf(
                            "history passed: seed=%s steps=%d seconds=%d%n",
                            name,
                            history.stepNumber,
                            Duration.ofNanos(System.nanoTime() - startNanos).toSeconds());
                    return;
                } catch (TestAbortedException e) {
                    throw e;
                } catch (IOException | RuntimeException | AssertionError e) {
                    Duration downtime = history.routine.downtime();
                    boolean repeats = downtime.compareTo(MAX_DOWNTIME) > 0 && attempt < MAX_ATTEMPTS;
                    String failure = "seed=%s in %s downtime=%dms logs=%s: %s"
                            .formatted(name, history.position, downtime.toMillis(), logs.toAbsolutePath(), e);
                    cluster.note("%s", failure);
                    System.out.printf("history %s: %s%n", repeats ? "repeated" : "failed", failure);
                    if (!repeats) {
                        throw new AssertionError(failure, e);
                    }
                } finally {
                    site.saveLogs(logs);
                }
            }
        }
    }

    private void perform(List<Step> steps) throws IOException, InterruptedException {
        holding(jvmStarts.readLock(), site::start);
        routine.setUp();
        verify(/* allowsAlarms= */ true);
        for (Step step : steps) {
            while (step.needsCurrentVersion() && !site.hostsToUpgrade().isEmpty()) {
                perform(Step.UPGRADE);
            }
            perform(step);
        }
        position = "the checks after " + position;
        site.alarms.awaitFirstNotification();
        site.assertStatusSucceeds();
        verify(/* allowsAlarms= */ false);
    }

    private void perform(Step step) throws IOException, InterruptedException {
        position = "step %d (%s)".formatted(++stepNumber, step);
        site.cluster.note("%s", position);
        site.traffic.setAnonymous(step.mayReloadHaproxy());
        if (step.restartsProcess()) {
            holding(jvmStarts.writeLock(), () -> routine.perform(step));
        } else {
            routine.perform(step);
        }
        site.awaitSettled();
        List<String> keys = site.traffic.stickTableKeys();
        if (step.mayReloadHaproxy() && !keys.isEmpty()) {
            site.traffic.awaitRequests();
            site.balancer.awaitStickTableKeys(keys);
            site.traffic.setAnonymous(false);
        }
        verify(routine.allowsAlarms());
    }

    private interface Action {
        void run() throws IOException, InterruptedException;
    }

    private static void holding(Lock lock, Action action) throws IOException, InterruptedException {
        lock.lockInterruptibly();
        try {
            action.run();
        } finally {
            lock.unlock();
        }
    }

    private void verify(boolean allowsAlarms) throws IOException, InterruptedException {
        site.traffic.awaitRequests();
        var violations = new ArrayList<String>();
        List<String> requests = site.traffic.violations();
        if (!requests.isEmpty()) {
            violations.add("%d requests went wrong, first at %s".formatted(requests.size(), requests.getFirst()));
        }
        for (String alarm : site.alarms.takeNew()) {
            site.cluster.note("%s", alarm);
            if (!allowsAlarms) {
                violations.add(alarm);
            }
        }
        if (!violations.isEmpty()) {
            throw new AssertionError(String.join("\n", violations));
        }
    }
}
