package registry.it;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.TreeSet;
import java.util.stream.Stream;

/** The CPU time and resident memory of a process, as reported by {@code /proc}. Linux only. */
public record ProcessStats(Duration cpu, long residentBytes) {
    /** Kernel clock ticks per second. The value is 100 on every Linux platform that the JDK supports. */
    private static final long TICKS_PER_SECOND = 100;

    private static final int UTIME = 11;
    private static final int STIME = 12;

    /** Returns the current statistics of a process, read from {@code /proc/PID/stat} and {@code /proc/PID/status}. */
    public static ProcessStats of(long pid) {
        Path proc = Path.of("/proc", Long.toString(pid));
        try {
            String stat = Files.readString(proc.resolve("stat"));
            // The command name may contain spaces and parentheses, so count fields from the last parenthesis.
            String[] fields = stat.substring(stat.lastIndexOf(')') + 2).split(" ");
            long ticks = Long.parseLong(fields[UTIME]) + Long.parseLong(fields[STIME]);
            return new ProcessStats(Duration.ofMillis(ticks * 1000 / TICKS_PER_SECOND), resident(proc));
        } catch (IOException e) {
            throw new IllegalStateException("failed to read the statistics of process " + pid, e);
        }
    }

    private static long resident(Path proc) throws IOException {
        for (String line : Files.readAllLines(proc.resolve("status"))) {
            if (line.startsWith("VmRSS:")) {
                return Long.parseLong(line.replaceAll("\\D", "")) * 1024;
            }
        }
        return 0;
    }

    /** Returns the TCP ports on which the process listens. */
    public static Set<Integer> listeningPorts(long pid) {
        Path proc = Path.of("/proc", Long.toString(pid));
        try (Stream<Path> files = Files.list(proc.resolve("fd"))) {
            var sockets = new HashSet<String>();
            for (Path file : files.toList()) {
                try {
                    sockets.add(Files.readSymbolicLink(file).toString());
                } catch (NoSuchFileException e) {
                    // The file descriptor was closed after the directory was listed.
                }
            }
            var ports = new TreeSet<Integer>();
            for (String table : List.of("net/tcp", "net/tcp6")) {
                for (String line : Files.readAllLines(proc.resolve(table))) {
                    String[] fields = line.strip().split("\\s+");
                    if (fields[3].equals("0A") && sockets.contains("socket:[" + fields[9] + "]")) {
                        ports.add(Integer.parseInt(fields[1].replaceAll(".*:", ""), 16));
                    }
                }
            }
            return ports;
        } catch (IOException e) {
            throw new IllegalStateException("failed to list the listening ports", e);
        }
    }

    /** Returns the names of the process's threads. The kernel truncates each name to 15 characters. */
    static List<String> threadNames(long pid) throws IOException {
        var names = new ArrayList<String>();
        try (Stream<Path> threads = Files.list(Path.of("/proc", Long.toString(pid), "task"))) {
            for (Path thread : threads.toList()) {
                names.add(Files.readString(thread.resolve("comm")).strip());
            }
        }
        return names;
    }
}
