package registry.common.os;

import static java.nio.charset.StandardCharsets.ISO_8859_1;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Optional;

/** The fields 3, 6 and 20 of {@code /proc/PID/stat}; see proc(5). */
record ProcessStat(String state, long session, int threads) {
    /** Returns empty if the process does not exist, or if {@code /proc} hides it. */
    static Optional<ProcessStat> of(ProcessHandle process) {
        try {
            String stat = Files.readString(Path.of("/proc/" + process.pid() + "/stat"), ISO_8859_1);
            // Field 2 is the name, which can contain spaces and parentheses.
            String[] fields = stat.substring(stat.lastIndexOf(')') + 2).split(" ");
            return Optional.of(new ProcessStat(fields[0], Long.parseLong(fields[3]), Integer.parseInt(fields[17])));
        } catch (IOException e) {
            return Optional.empty();
        }
    }

    /** Returns whether all threads have exited. The state describes only the main thread. */
    boolean isZombie() {
        return state.equals("Z") && threads <= 1;
    }
}
