package registry.common.os;

import static java.lang.foreign.ValueLayout.JAVA_INT;

import java.io.File;
import java.lang.invoke.MethodHandle;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;

/**
 * The session that a process has created with setsid(2). It contains everything that the process has started, including
 * orphans, except for daemons that have created their own session. It is empty if the process has not created one.
 *
 * @param leaderPid the ID of that process, which is also the ID of the session and of its first process group. Linux
 *     does not reuse the ID while the session has members.
 */
record ProcessSession(long leaderPid) {
    private static final MethodHandle GETSID = Libc.function("getsid", JAVA_INT, JAVA_INT);

    /** Returns whether any member has not exited. Zombies stay forever in a container without an init process. */
    boolean isRunning() {
        // A scan can miss a member that forks and exits. The test of the group is atomic.
        boolean hasGroup = Signal.NULL.send(-leaderPid);
        List<ProcessHandle> members = members();
        if (members.isEmpty()) {
            return hasGroup;
        }
        return members.stream().anyMatch(Survivors::isRunning) || !members.equals(members());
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
        // This runs after every script check, and ProcessHandle.allProcesses would read a file for each process.
        for (String name : Objects.requireNonNullElse(new File("/proc").list(), new String[0])) {
            if (Character.isDigit(name.charAt(0)) && sessionOf(Integer.parseInt(name)) == leaderPid) {
                ProcessHandle.of(Integer.parseInt(name)).ifPresent(members::add);
            }
        }
        return members;
    }

    private static int sessionOf(int pid) {
        try {
            return (int) GETSID.invokeExact(pid);
        } catch (Throwable e) {
            throw new IllegalStateException("failed to read the session of process " + pid, e);
        }
    }
}
