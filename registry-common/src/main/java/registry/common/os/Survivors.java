package registry.common.os;

import java.time.Duration;
import java.util.List;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The processes that are still running after an attempt to kill them. Such a process belongs to another user, as with
 * {@code sudo}, or is blocked in the kernel, as on a hung file system.
 *
 * <p>This class is thread-safe.
 */
final class Survivors {
    private static final Logger log = LoggerFactory.getLogger(Survivors.class);

    /** The time that a killed process has to exit before it counts as a survivor. */
    private static final Duration EXIT_TIMEOUT = Duration.ofSeconds(1);

    private static final Duration POLL_INTERVAL = Duration.ofMillis(20);
    private static final int MAX_REPORTED_PIDS = 10;

    private record KilledRun(
            List<String> key,
            Process child,
            List<ProcessHandle> others,
            long startNanos,
            long killNanos,
            AtomicBoolean isLogged) {
        boolean isOverdue(Duration runTimeout) {
            long now = System.nanoTime();
            return now - killNanos >= EXIT_TIMEOUT.toNanos() && now - startNanos >= runTimeout.toNanos();
        }

        List<Long> runningPids() {
            // Unlike a handle, a Process does not depend on /proc, which may hide other users.
            return Stream.concat(
                            Stream.of(child).filter(Process::isAlive).map(Process::pid),
                            others.stream().filter(Survivors::isRunning).map(ProcessHandle::pid))
                    .distinct()
                    .toList();
        }
    }

    private final ConcurrentLinkedQueue<KilledRun> runs = new ConcurrentLinkedQueue<>();

    /** Records the processes of a run that was just killed. */
    void add(List<String> key, Process child, List<ProcessHandle> others, long startNanos) {
        runs.removeIf(run -> run.runningPids().isEmpty());
        runs.add(new KilledRun(key, child, others, startNanos, System.nanoTime(), new AtomicBoolean()));
    }

    /**
     * Throws if a run with this key has survivors. First waits for runs that were just killed, or that started less
     * than {@code runTimeout} ago.
     */
    void requireNone(List<String> key, Duration runTimeout) throws StillRunningException, InterruptedException {
        for (KilledRun run : runs) {
            if (run.key().equals(key)) {
                requireExit(run, runTimeout);
                runs.remove(run);
            }
        }
    }

    private static void requireExit(KilledRun run, Duration runTimeout)
            throws StillRunningException, InterruptedException {
        while (!run.isOverdue(runTimeout) && !run.runningPids().isEmpty()) {
            Thread.sleep(POLL_INTERVAL);
        }
        String pids = run.runningPids().stream()
                .limit(MAX_REPORTED_PIDS)
                .map(String::valueOf)
                .collect(Collectors.joining(","));
        if (pids.isEmpty()) {
            return;
        }
        if (!run.isLogged().getAndSet(true)) {
            // The command line may contain secrets.
            log.warn("failed to kill command, not starting it again until it exits: pid={}", pids);
        }
        throw new StillRunningException(pids);
    }

    static boolean isRunning(ProcessHandle process) {
        // isAlive detects a reused PID, but is true for a zombie.
        return process.isAlive()
                && ProcessStat.of(process.pid())
                        .filter(stat -> !stat.isZombie())
                        .isPresent();
    }
}
