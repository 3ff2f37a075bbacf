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
import registry.api.json.GoDuration;
import registry.common.os.DiskIo;
import registry.common.os.HostEnvironment;

/**
 * A check that runs a local command. Exit status 0 is passing, 1 is a warning, and anything else is
 * critical. The output is the end of the command's stdout and stderr. The command runs in a new
 * session, so that it can be killed together with its child processes if it times out.
 */
public record ScriptCheck() implements Check {
    private static final Logger log = LoggerFactory.getLogger(ScriptCheck.class);
    private static final File NOTHING = new File("/dev/null");

    /**
     * Whether {@code setsid} from util-linux is available. Without it, only current descendants can
     * be killed, and not orphaned processes.
     */
    private static final boolean HAS_SETSID = Files.isExecutable(Path.of("/usr/bin/setsid"));

    /** How long to wait for the output pipe to close after the process has exited or was killed. */
    private static final Duration LAST_WORDS = Duration.ofSeconds(1);

    @Override
    public CheckResult run(Context with) throws InterruptedException {
        return run(with.definition().args(), with.timeout(), with.maxBytes());
    }

    @Override
    public Duration usualTimeout() {
        return Duration.ofSeconds(30);
    }

    public static CheckResult run(List<String> args, Duration timeout, int maxBytes)
            throws InterruptedException {
        Process process;
        try {
            process = DiskIo.call(() -> start(args));
        } catch (IOException e) {
            return CheckResult.critical(String.valueOf(e.getMessage()));
        }
        var output = new OutputTail(maxBytes);
        Thread reader = output.read(process.getInputStream());
        try {
            boolean ended = process.waitFor(timeout.toNanos(), TimeUnit.NANOSECONDS);
            // The result is known once the process exits. Kill any child process that still holds
            // the pipe open.
            if (ended && !reader.join(LAST_WORDS)) {
                killGroup(process);
            }
            if (!ended) {
                killGroup(process);
                reader.join(LAST_WORDS);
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

    private static Process start(List<String> args) throws IOException {
        List<String> command = new ArrayList<>();
        if (HAS_SETSID) {
            command.add("/usr/bin/setsid");
        }
        command.add(resolve(args.getFirst()));
        command.addAll(args.subList(1, args.size()));
        return HostEnvironment.restore(new ProcessBuilder(command))
                .redirectErrorStream(true)
                .redirectInput(NOTHING)
                .start();
    }

    /**
     * Returns the path of an executable, searching {@code PATH} if the name contains no slash.
     * Resolving it in advance gives a precise error, whereas {@code setsid} would only report a
     * generic failure.
     *
     * @throws IOException with Go's message if the file does not exist or is not executable
     */
    public static String resolve(String program) throws IOException {
        if (program.contains("/")) {
            Path path = Path.of(program);
            if (!Files.exists(path)) {
                throw new IOException("fork/exec " + program + ": no such file or directory");
            }
            if (Files.isDirectory(path) || !Files.isExecutable(path)) {
                throw new IOException("fork/exec " + program + ": permission denied");
            }
            return program;
        }
        String path = System.getenv("PATH");
        for (String dir : (path == null ? "" : path).split(":")) {
            Path candidate = Path.of(dir.isEmpty() ? "." : dir, program);
            if (Files.isRegularFile(candidate) && Files.isExecutable(candidate)) {
                return candidate.toString();
            }
        }
        throw new IOException("exec: \"" + program + "\": executable file not found in $PATH");
    }

    private static String text(OutputTail output, int maxBytes) {
        String text = output.text();
        return output.total() <= maxBytes
                ? text
                : "Captured " + maxBytes + " of " + output.total() + " bytes\n...\n" + text;
    }

    /** Kills the process, its process group, and all of its descendants. */
    private static void killGroup(Process process) {
        List<ProcessHandle> family = process.descendants().toList();
        if (HAS_SETSID) {
            try {
                new ProcessBuilder("/bin/sh", "-c", "kill -9 -" + process.pid())
                        .redirectErrorStream(true)
                        .redirectOutput(NOTHING)
                        .start();
            } catch (IOException e) {
                log.warn(
                        "failed to kill process group of script check: error=\"{}\"",
                        e.getMessage());
            }
        }
        family.forEach(ProcessHandle::destroyForcibly);
        process.destroyForcibly();
    }
}
