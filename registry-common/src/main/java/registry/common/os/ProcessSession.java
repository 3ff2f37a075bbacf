package registry.common.os;

import static java.nio.charset.StandardCharsets.US_ASCII;

import java.io.File;
import java.io.FileInputStream;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.function.LongSupplier;

/**
 * The session that a process has created with setsid(2). It contains everything that the process has started, including
 * orphans, except for daemons that have created their own session. It is empty if the process has not created one.
 *
 * @param leaderPid the ID of that process, which is also the ID of the session and of its first process group. Linux
 *     does not reuse the ID while the session has members.
 */
record ProcessSession(long leaderPid) {
    /** The number of process IDs up to which testing each of them is cheaper than listing {@code /proc}. */
    private static final int MAX_TESTED_PIDS = 100;

    /** The IDs cannot complete a cycle faster. Linux provides at least 32,768 by default, and 1,024 for each CPU. */
    private static final Duration MIN_PID_CYCLE_TIME = Duration.ofMillis(100);

    /**
     * Returns whether any member has not exited. Zombies stay forever in a container without an init process.
     *
     * @param startNanos a {@link System#nanoTime} from before the leader started
     */
    boolean isRunning(long startNanos) {
        // A scan can miss a member that forks and exits. The test of the group is atomic.
        boolean hasGroup = Signal.NULL.send(-leaderPid);
        if (!hasGroup && !mayHaveMembers(startNanos, ProcessSession::lastPid)) {
            return false;
        }
        List<ProcessHandle> members = members();
        if (members.isEmpty()) {
            return hasGroup;
        }
        return members.stream().anyMatch(Survivors::isRunning) || !members.equals(members());
    }

    /**
     * Tests the IDs that Linux has assigned since the leader's, which are few after a typical script check. Returns
     * true if they are many, or may have wrapped around.
     */
    boolean mayHaveMembers(long startNanos, LongSupplier lastPids) {
        long lastPid = lastPids.getAsLong();
        boolean mayHaveWrapped = lastPid < leaderPid || System.nanoTime() - startNanos > MIN_PID_CYCLE_TIME.toNanos();
        if (mayHaveWrapped || lastPid > leaderPid + MAX_TESTED_PIDS) {
            return true;
        }
        for (int pid = (int) leaderPid; pid <= lastPid; pid++) {
            if (sessionOf(pid) == leaderPid) {
                return true;
            }
        }
        // A member may have forked and exited meanwhile.
        return lastPids.getAsLong() != lastPid;
    }

    /** Returns the most recently assigned process ID, or -1 if the kernel does not report it. See pid_namespaces(7). */
    private static long lastPid() {
        try (var file = new FileInputStream("/proc/sys/kernel/ns_last_pid")) {
            return Long.parseLong(new String(file.readNBytes(16), US_ASCII).strip());
        } catch (IOException | NumberFormatException e) {
            return -1;
        }
    }

    /** Sends SIGKILL to all members, and returns those that had not been reaped immediately afterward. */
    List<ProcessHandle> kill() {
        Signal.KILL.send(-leaderPid);
        // Commands such as timeout(1) move to another process group.
        List<ProcessHandle> members = members();
        members.forEach(ProcessHandle::destroyForcibly);
        return members;
    }

    /** Returns the members that {@code /proc} shows, including zombies. */
    List<ProcessHandle> members() {
        List<ProcessHandle> members = new ArrayList<>();
        // ProcessHandle.allProcesses would read a file for each process.
        for (String name : Objects.requireNonNullElse(new File("/proc").list(), new String[0])) {
            if (Character.isDigit(name.charAt(0)) && sessionOf(Integer.parseInt(name)) == leaderPid) {
                ProcessHandle.of(Integer.parseInt(name)).ifPresent(members::add);
            }
        }
        return members;
    }

    private static int sessionOf(int pid) {
        return (int) Libc.call("getsid", pid);
    }
}
