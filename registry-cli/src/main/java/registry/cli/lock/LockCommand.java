package registry.cli.lock;

import java.io.File;
import java.io.IOException;
import java.lang.ProcessBuilder.Redirect;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.FutureTask;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.concurrent.atomic.AtomicReference;
import org.jspecify.annotations.Nullable;
import registry.api.json.Strings;
import registry.cli.client.AgentConnection;
import registry.cli.kv.KvCommands;
import registry.cli.terminal.CommandException;
import registry.cli.terminal.GracefulShutdown;
import registry.cli.terminal.Terminal;
import registry.common.cli.Flags;
import registry.common.os.ChildProcess;
import registry.common.os.HostEnvironment;
import registry.common.os.Libc;
import registry.common.os.ProcessTrees;
import registry.common.task.Clock;
import registry.server.rpc.FieldLimits;

/**
 * The {@code registry lock} command, which runs a child process while holding a lock. The behavior follows Consul
 * 1.9.8, except that it fails if the child has failed, was stopped or has lost the lock.
 */
public final class LockCommand {
    /** The name of the lock key under the prefix. */
    static final String LOCK = ".lock";

    private static final int CHILD_FAILED = 2;
    private static final String EXIT_TRAPS = "trap 'exit 129' HUP; trap 'exit 130' INT; trap 'exit 143' TERM; ";

    private enum StopReason {
        LOCK_LOST("Lock lost, killing child"),
        RENEWAL_OVERDUE(("The session was not renewed for %d s, so another client might acquire "
                        + "the lock. Killing the child process.")
                .formatted(LockSession.RENEWAL_TIMEOUT.toSeconds()));

        final String message;

        StopReason(String message) {
            this.message = message;
        }
    }

    /** The reason for terminating the child early, or null if there is none. */
    private final AtomicReference<@Nullable StopReason> reason = new AtomicReference<>();

    private static final Duration NO_TIMEOUT = Duration.ofNanos(Long.MAX_VALUE);

    private final Terminal terminal;
    private final boolean verbose;

    /** The thread that runs {@code registry lock}. Interrupting it terminates the child process. */
    private final Thread command = Thread.currentThread();

    private LockCommand(Terminal terminal, boolean verbose) {
        this.terminal = terminal;
        this.verbose = verbose;
    }

    public static void run(Flags flags, Terminal terminal, AgentConnection agent) throws InterruptedException {
        if (flags.arguments().size() < 2) {
            throw new CommandException("Key prefix and child command must be specified");
        }
        Libc.preload();
        new LockCommand(terminal, flags.isOn("verbose")).run(flags, agent);
    }

    private void run(Flags flags, AgentConnection agent) throws InterruptedException {
        int holders = flags.number("n", 1, 1);
        int retries = flags.number("monitor-retry", 0, LockSession.DEFAULT_RETRIES);
        Duration timeout = flags.duration(flags.isGiven("timeout") ? "timeout" : "try", "0s");
        String prefix = KvCommands.key(flags.arguments().getFirst());
        String keyPrefix = KvCommands.requireNormalized(KvCommands.withTrailingSlash(prefix));
        List<String> args = flags.arguments().subList(1, flags.arguments().size());
        String line = String.join(" ", args);
        String defaultName = "Consul lock for '%s' at '%s'".formatted(line, prefix);
        String name = flags.nonEmpty("name", Strings.truncate(defaultName, FieldLimits.MAX_NAME_LENGTH));
        boolean shell = !flags.isGiven("shell") || flags.isOn("shell");
        ProcessBuilder child = child(shell ? inWaitingShell(line) : args, flags.isOn("pass-stdin"));
        printVerbose(
                holders == 1
                        ? "Setting up lock at path: " + keyPrefix + LOCK
                        : "Setting up semaphore (limit %d) at prefix: %s".formatted(holders, prefix));
        printVerbose("Attempting lock acquisition");
        boolean reportsChild = !flags.isGiven("child-exit-code") || flags.isOn("child-exit-code");
        var shutdown = new GracefulShutdown(LockSession.KILL_GRACE_PERIOD.multipliedBy(2));
        try (shutdown;
                var session = LockSession.create(agent, name, retries, holders == 1, Clock.SYSTEM)) {
            ClusterLock lock = holders == 1
                    ? new KeyLock(session, KvCommands.path(keyPrefix + LOCK))
                    : new SemaphoreLock(session, keyPrefix, holders);
            acquire(lock, timeout.isZero() ? NO_TIMEOUT : timeout);
            session.renewIfLate();
            int status = runChild(lock, session, child);
            shutdown.beginCleanup();
            release(lock);
            if (status != 0 && reportsChild) {
                throw CommandException.silentExit(status);
            }
        } catch (CommandException e) {
            // Print the error here, because the signal would end the process before the caller does.
            if (!e.text().isEmpty()) {
                terminal.printError(e.text());
            }
            throw CommandException.silentExit(e.code());
        } finally {
            if (reportsChild) {
                shutdown.raiseReceivedSignal();
            }
        }
    }

    /**
     * Releases the lock and removes its keys.
     *
     * @throws CommandException with code 2 if the lock was lost, because the child may not have finished under it
     */
    private void release(ClusterLock lock) {
        StopReason loss = reason.get();
        if (loss != null) {
            if (loss == StopReason.LOCK_LOST) {
                cleanUpQuietly(lock);
            }
            throw CommandException.silentExit(CHILD_FAILED);
        }
        if (!lock.release()) {
            cleanUpQuietly(lock);
            throw new CommandException("Lock lost before the child exited", CHILD_FAILED);
        }
        printVerbose(lock.cleanUp() ? "Cleanup succeeded" : "Cleanup aborted, lock in use");
    }

    /**
     * Returns the command line that runs a script in the user's shell. systemd and Ctrl-C signal all processes, and a
     * shell without traps exits immediately. The lock would then be released while the shell's program is still
     * shutting down. A POSIX shell runs a trap only after that program has exited.
     */
    private List<String> inWaitingShell(String script) {
        List<String> commandLine = terminal.inShell(script);
        return commandLine.getFirst().matches("(.*/)?(sh|bash|dash)")
                ? terminal.inShell(EXIT_TRAPS + script)
                : commandLine;
    }

    private static ProcessBuilder child(List<String> command, boolean passStdin) {
        var builder = HostEnvironment.restore(new ProcessBuilder(command))
                .redirectInput(passStdin ? Redirect.INHERIT : Redirect.from(new File("/dev/null")))
                .redirectOutput(Redirect.INHERIT)
                .redirectError(Redirect.INHERIT);
        builder.environment().put("CONSUL_LOCK_HELD", "true");
        return builder;
    }

    /**
     * Acquires the lock. As in Consul, the timeout never cancels the first attempt, so a free lock is acquired even if
     * the servers respond slowly. That attempt is limited only by the request timeout of {@link AgentConnection}.
     *
     * @throws CommandException if the acquisition fails, times out or is interrupted
     */
    static void acquire(ClusterLock lock, Duration timeout) throws InterruptedException {
        long startNanos = System.nanoTime();
        var foundLockBusy = new CompletableFuture<Boolean>();
        var acquisition = new FutureTask<Void>(() -> {
            try {
                lock.acquire(() -> foundLockBusy.complete(true));
                return null;
            } finally {
                foundLockBusy.complete(false);
            }
        });
        Thread thread = Thread.startVirtualThread(acquisition);
        try {
            if (foundLockBusy.get()) {
                long elapsedNanos = System.nanoTime() - startNanos;
                acquisition.get(timeout.toNanos() - elapsedNanos, TimeUnit.NANOSECONDS);
            } else {
                acquisition.get();
            }
            // A future that is already complete does not check for an interrupt.
            if (Thread.interrupted()) {
                throw new InterruptedException();
            }
        } catch (ExecutionException e) {
            cleanUpQuietly(lock);
            throw new CommandException("Lock acquisition failed: "
                    + (e.getCause() instanceof CommandException cause ? cause.text() : e.getCause()));
        } catch (InterruptedException | TimeoutException e) {
            thread.interrupt();
            thread.join();
            cleanUpQuietly(lock);
            throw new CommandException("Shutdown triggered or timeout during lock acquisition\nTo see the "
                    + "current holder, run: registry session list");
        }
    }

    /** Removes the keys after a failed acquisition or a loss, because they would otherwise outlive the session. */
    private static void cleanUpQuietly(ClusterLock lock) {
        try {
            lock.release();
            lock.cleanUp();
        } catch (CommandException e) {
            // Ignore the cleanup failure. The caller reports the original one.
        }
    }

    /**
     * Runs the child process and terminates it if the lock is lost, the session renewal is overdue, or this command is
     * interrupted.
     *
     * @return 0 if the child succeeds, or 2 if it cannot be started, exits with a nonzero status or is terminated
     */
    private int runChild(ClusterLock lock, LockSession session, ProcessBuilder builder) {
        printVerbose("Starting handler");
        try (var watchdog = new JobWatchdog(LockSession.KILL_GRACE_PERIOD)) {
            return awaitChild(lock, session, watchdog.start(builder));
        } catch (IOException e) {
            terminal.printError("Error running handler: " + e.getMessage());
            return CHILD_FAILED;
        }
    }

    private int awaitChild(ClusterLock lock, LockSession session, ChildProcess child) {
        List<Thread> watches = List.of(
                terminateAfter(lock::awaitLoss, StopReason.LOCK_LOST),
                terminateAfter(session::awaitRenewalOverdue, StopReason.RENEWAL_OVERDUE));
        try {
            int status = child.waitFor();
            printVerbose("Child terminated, releasing lock");
            if (status == 0) {
                return 0;
            }
            // For a process killed by a signal, the status is 128 plus the signal number.
            terminal.printError("Error running handler: exit status " + status);
            return CHILD_FAILED;
        } catch (InterruptedException e) {
            StopReason cause = reason.get();
            if (cause == null) {
                printVerbose("Shutdown triggered, killing child");
            } else {
                terminal.printError(cause.message);
            }
            terminate(child);
            return CHILD_FAILED;
        } finally {
            watches.forEach(Thread::interrupt);
            child.handle().ifPresent(ProcessTrees::kill);
        }
    }

    /** A blocking call that can be interrupted. */
    private interface Wait {
        void run() throws InterruptedException;
    }

    /**
     * Starts a thread that triggers termination of the child process when {@code wait} returns. Interrupting the new
     * thread cancels the wait and leaves the child running.
     */
    private Thread terminateAfter(Wait wait, StopReason cause) {
        return Thread.startVirtualThread(() -> {
            try {
                wait.run();
                if (reason.compareAndSet(null, cause)) {
                    command.interrupt();
                }
            } catch (InterruptedException e) {
                // The child has exited, so monitoring is no longer needed.
            }
        });
    }

    /**
     * Terminates the child and its descendants. Ignores interrupts, so that a second reason to stop does not shorten
     * the grace period.
     */
    private void terminate(ChildProcess child) {
        printVerbose("Terminating child pid " + child.pid());
        if (!ProcessTrees.terminate(child.handle().stream().toList(), LockSession.KILL_GRACE_PERIOD)) {
            printVerbose("Child did not exit after grace period");
        }
        child.onExit().join();
    }

    private void printVerbose(String line) {
        if (verbose) {
            terminal.println(line);
        }
    }
}
