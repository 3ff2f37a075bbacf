package registry.testsupport;

import static java.nio.charset.StandardCharsets.ISO_8859_1;
import static java.nio.file.StandardOpenOption.APPEND;
import static java.nio.file.StandardOpenOption.CREATE;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.stream.Stream;
import org.junit.platform.engine.TestExecutionResult;
import org.junit.platform.engine.support.descriptor.ClassSource;
import org.junit.platform.launcher.TestExecutionListener;
import org.junit.platform.launcher.TestIdentifier;

/**
 * Appends the CPU time of each test class to {@code cpu.txt} in the directory that the system property
 * {@code registry.reports} specifies. The time includes all descendants of this JVM.
 */
public final class CpuTimeListener implements TestExecutionListener {
    private static final double TICKS_PER_SECOND = 100;

    private final String reports = System.getProperty("registry.reports");
    private final Map<TestIdentifier, Long> ticksAtStart = new ConcurrentHashMap<>();

    @Override
    public void executionStarted(TestIdentifier test) {
        if (reports != null && test.getSource().orElse(null) instanceof ClassSource) {
            ticksAtStart.put(test, totalTicks());
        }
    }

    @Override
    public void executionFinished(TestIdentifier test, TestExecutionResult result) {
        Long start = ticksAtStart.remove(test);
        if (start != null) {
            double seconds = (totalTicks() - start) / TICKS_PER_SECOND;
            String line = "%7.1f %s%n".formatted(seconds, test.getLegacyReportingName());
            try {
                Files.writeString(Path.of(reports, "cpu.txt"), line, CREATE, APPEND);
            } catch (IOException e) {
                System.err.println("failed to record CPU time: " + e);
            }
        }
    }

    private static long totalTicks() {
        ProcessHandle self = ProcessHandle.current();
        return Stream.concat(Stream.of(self), self.descendants())
                .mapToLong(CpuTimeListener::ticks)
                .sum();
    }

    /** Returns the sum of utime, stime, cutime and cstime. See proc_pid_stat(5). */
    private static long ticks(ProcessHandle process) {
        try {
            String stat = Files.readString(Path.of("/proc/" + process.pid(), "stat"), ISO_8859_1);
            String[] fields = stat.substring(stat.lastIndexOf(')') + 2).split(" ");
            return Arrays.stream(fields, 11, 15).mapToLong(Long::parseLong).sum();
        } catch (IOException exited) {
            return 0;
        }
    }
}
