package registry.agent.check;

import java.io.File;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.TimeUnit;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import registry.api.duration.GoDuration;
import registry.common.os.DiskIo;
import registry.common.os.HostEnvironment;

/**
 * A check that runs a local command. Exit status 0 is passing, 1 is a warning, and anything else is
 * critical. The check's output is the last part of the command's combined stdout and stderr. If
 * {@code setsid} is available, the command runs in a new session, so that its whole process group
 * can be killed on a timeout.
 */
public record ScriptCheck() implements Check {
    private static final Logger log = LoggerFactory.getLogger(ScriptCheck.class);
    private static final File DEV_NULL = new File("/dev/null");

    /**
     * Whether {@code setsid} from util-linux is available. Without it, a timeout kills the
     * command's descendants but misses orphaned processes.
     */
    private static final boolean HAS_SETSID = Files.isExecutable(Path.of("/usr/bin/setsid"));

    /** How long to wait for the output pipe to close after the process has exited or was killed. */
    private static final Duration OUTPUT_DRAIN_TIMEOUT = Duration.ofSeconds(1);

    @Override
    public CheckResult run(Context context) throws InterruptedException {
        return run(context.definition().args(), context.timeout(), context.maxBytes());
    }

    @Override
    public Duration defaultTimeout() {
        return Duration.ofSeconds(30);
    }

    public static CheckResult run(List<String> args, Duration timeout, int maxBytes)
            throws InterruptedException {
        Process process;
        try {
            process = DiskIo.call(() -> inNewGroup(args).redirectErrorStream(true).start());
        } catch (IOException e) {
            return CheckResult.critical(String.valueOf(e.getMessage()));
        }
        var output = new OutputTail(maxBytes);
        Thread reader = output.read(process.getInputStream());
        try {
            boolean exited = process.waitFor(timeout.toNanos(), TimeUnit.NANOSECONDS);
            // The check result is known once the script exits. If a child process still holds the
            // output pipe open, kill the process group.
            if (exited && !reader.join(OUTPUT_DRAIN_TIMEOUT)) {
                killGroup(process);
            }
            if (!exited) {
                killGroup(process);
                reader.join(OUTPUT_DRAIN_TIMEOUT);
                return timedOut(timeout, output, maxBytes);
            }
        } catch (InterruptedException e) {
            killGroup(process);
            throw e;
        }
        return result(process.exitValue(), output, maxBytes);
    }

    static CheckResult result(int exit, OutputTail output, int maxBytes) {
        return switch (exit) {
            case 0 -> CheckResult.passing(text(output, maxBytes));
            case 1 -> CheckResult.warning(text(output, maxBytes));
            default -> CheckResult.critical(text(output, maxBytes));
        };
    }

    static CheckResult timedOut(Duration timeout, OutputTail output, int maxBytes) {
        String text = text(output, maxBytes);
        return CheckResult.critical(
                "Timed out (%s) running check%s"
                        .formatted(
                                GoDuration.format(timeout), text.isEmpty() ? "" : "\n\n" + text));
    }

    /**
     * Prepares a command that has no input and that {@link #killGroup} can stop.
     *
     * @throws IOException if {@link #resolve} fails
     */
    public static ProcessBuilder inNewGroup(List<String> args) throws IOException {
        List<String> command = new ArrayList<>();
        if (HAS_SETSID) {
            command.add("/usr/bin/setsid");
        }
        command.add(resolve(args.getFirst()));
        command.addAll(args.subList(1, args.size()));
        return HostEnvironment.restore(new ProcessBuilder(command)).redirectInput(DEV_NULL);
    }

    /**
     * Returns the path of an executable, searching {@code PATH} if the name contains no slash.
     * Resolving the path in advance gives a precise error if the executable cannot be run.
     * Otherwise, {@code setsid} would report only a generic failure.
     *
     * @throws IOException with Go's message if the file does not exist or is not executable
     */
    public static String resolve(String executable) throws IOException {
        if (executable.contains("/")) {
            Path path = Path.of(executable);
            if (!Files.exists(path)) {
                throw new IOException("fork/exec " + executable + ": no such file or directory");
            }
            if (Files.isDirectory(path) || !Files.isExecutable(path)) {
                throw new IOException("fork/exec " + executable + ": permission denied");
            }
            return executable;
        }
        String path = System.getenv("PATH");
        for (String dir : (path == null ? "" : path).split(":")) {
            Path candidate = Path.of(dir.isEmpty() ? "." : dir, executable);
            if (Files.isRegularFile(candidate) && Files.isExecutable(candidate)) {
                return candidate.toString();
            }
        }
        throw new IOException("exec: \"" + executable + "\": executable file not found in $PATH");
    }

    private static String text(OutputTail output, int maxBytes) {
        String text = output.text();
        return output.total() <= maxBytes
                ? text
                : "Captured " + maxBytes + " of " + output.total() + " bytes\n...\n" + text;
    }

    /**
     * Kills the process and all of its descendants. Also kills its process group if {@code setsid}
     * is available.
     */
    public static void killGroup(Process process) {
        List<ProcessHandle> descendants = process.descendants().toList();
        if (HAS_SETSID) {
            try {
                new ProcessBuilder("/bin/sh", "-c", "kill -9 -" + process.pid())
                        .redirectErrorStream(true)
                        .redirectOutput(DEV_NULL)
                        .start();
            } catch (IOException e) {
                log.warn("failed to kill process group of command: error=\"{}\"", e.getMessage());
            }
        }
        descendants.forEach(ProcessHandle::destroyForcibly);
        process.destroyForcibly();
    }
}
