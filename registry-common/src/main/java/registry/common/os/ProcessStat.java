package registry.common.os;

import static java.nio.charset.StandardCharsets.ISO_8859_1;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Optional;

/** The content of {@code /proc/PID/stat}. The fields are numbered as in proc(5). */
public final class ProcessStat {
    private static final int STATE = 3;
    private static final int SESSION = 6;
    private static final int NUM_THREADS = 20;
    private static final int START_TIME = 22;
    private static final int ARG_START = 48;

    /** The fields from {@link #STATE} on. */
    private final String[] fields;

    private ProcessStat(String line) {
        // The preceding field is the name, which can contain spaces and parentheses.
        fields = line.substring(line.lastIndexOf(')') + 2).split(" ");
    }

    /** Returns empty if the process does not exist, or if {@code /proc} hides it. */
    public static Optional<ProcessStat> of(long pid) {
        return in(Path.of("/proc/" + pid));
    }

    /** Like {@link #of}, for the directory of a process or thread in {@code /proc}. */
    public static Optional<ProcessStat> in(Path directory) {
        try {
            return Optional.of(new ProcessStat(Files.readString(directory.resolve("stat"), ISO_8859_1)));
        } catch (IOException e) {
            return Optional.empty();
        }
    }

    String state() {
        return field(STATE);
    }

    /** Returns whether all threads have exited. The state describes only the main thread. */
    boolean isZombie() {
        return state().equals("Z") && Integer.parseInt(field(NUM_THREADS)) <= 1;
    }

    /** Returns whether a signal such as SIGSTOP has suspended the thread. */
    public boolean isSuspended() {
        return state().equals("T");
    }

    long session() {
        return Long.parseLong(field(SESSION));
    }

    /** Returns the start time in clock ticks since boot. */
    public String startTime() {
        return field(START_TIME);
    }

    /** Returns the address of the command line in the process's memory. */
    long commandLineAddress() {
        return Long.parseLong(field(ARG_START));
    }

    private String field(int number) {
        return fields[number - STATE];
    }
}
