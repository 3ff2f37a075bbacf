package registry.common.os;

import static java.lang.foreign.ValueLayout.JAVA_INT;

import java.lang.invoke.MethodHandle;

/** The signals that this process can send with kill(2). Their numbers are those of Linux on x86-64 and ARM64. */
public enum Signal {
    /** The null signal, which only tests whether the target exists and may be signaled. */
    NULL(0),
    HUP(1),
    INT(2),
    KILL(9),
    USR1(10),
    PIPE(13),
    TERM(15),
    CONT(18),
    STOP(19);

    private static final MethodHandle SEND = Libc.function("kill", JAVA_INT, JAVA_INT, JAVA_INT);

    private final int number;

    Signal(int number) {
        this.number = number;
    }

    public int number() {
        return number;
    }

    /** Removes this process's handler for this signal, and sends the signal to this process. */
    public void raiseWithDefaultAction() {
        SignalHandler.restoreDefault(number);
        send(ProcessHandle.current().pid());
    }

    /**
     * Sends this signal to a process, or to the process group {@code -pid} if {@code pid} is negative.
     *
     * @return false if the target does not exist or this process may not signal it
     */
    public boolean send(long pid) {
        try {
            return (int) SEND.invokeExact(Math.toIntExact(pid), number) == 0;
        } catch (Throwable e) {
            throw new IllegalStateException("failed to send SIG" + this + " to process " + pid, e);
        }
    }
}
