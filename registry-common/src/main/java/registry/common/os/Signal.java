package registry.common.os;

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
        int target = Math.toIntExact(pid);
        return (int) Libc.call("kill", target, number) == 0;
    }
}
