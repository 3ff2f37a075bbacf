package registry.common.os;

import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.TimeUnit;
import java.util.stream.Stream;

/**
 * Stops processes with their descendants, because stopping a shell does not stop its children. The descendants of a
 * process that leads a {@link ProcessSession} include its orphans.
 */
public final class ProcessTrees {
    private ProcessTrees() {}

    /**
     * Sends SIGTERM to the processes and their descendants, and kills those that remain after a shared grace period.
     * Blocks until then or until all have exited, and ignores interrupts.
     *
     * @return whether all processes exited within the grace period
     */
    public static boolean terminate(List<ProcessHandle> roots, Duration gracePeriod) {
        List<ProcessHandle> processes =
                roots.stream().flatMap(ProcessTrees::tree).toList();
        processes.forEach(ProcessHandle::destroy);
        // A script can exit immediately, while the program that it started is still cleaning up.
        CompletableFuture<?>[] exits =
                processes.stream().map(ProcessHandle::onExit).toArray(CompletableFuture<?>[]::new);
        try {
            CompletableFuture.allOf(exits)
                    .orTimeout(gracePeriod.toMillis(), TimeUnit.MILLISECONDS)
                    .join();
            return true;
        } catch (CompletionException e) {
            // Include the processes that were started during the grace period.
            processes.stream().filter(ProcessHandle::isAlive).forEach(ProcessTrees::kill);
            return false;
        }
    }

    /** Sends SIGKILL to a process and its descendants, without waiting for them to exit. */
    public static void kill(ProcessHandle root) {
        tree(root).forEach(ProcessHandle::destroyForcibly);
    }

    /** Lists the root first, so that a shell cannot start its next command when a child exits. */
    private static Stream<ProcessHandle> tree(ProcessHandle root) {
        // The ID of a process that has exited may belong to another one.
        if (!root.isAlive()) {
            return Stream.empty();
        }
        boolean leadsSession = ProcessStat.of(root.pid())
                .filter(stat -> stat.session() == root.pid())
                .isPresent();
        List<ProcessHandle> session = leadsSession ? new ProcessSession(root.pid()).members() : List.of();
        return Stream.concat(Stream.of(root), Stream.concat(root.descendants(), session.stream()))
                .distinct();
    }
}
