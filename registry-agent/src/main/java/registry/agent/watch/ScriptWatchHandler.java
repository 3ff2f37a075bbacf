package registry.agent.watch;

import java.io.IOException;
import java.io.OutputStream;
import java.lang.ProcessBuilder.Redirect;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;
import registry.api.duration.GoDuration;
import registry.api.json.Json;
import registry.common.os.ChildProcess;
import registry.common.os.DiskIo;
import registry.common.os.HostEnvironment;
import registry.common.os.OutputTail;
import registry.common.os.ProcessTrees;
import registry.common.os.Subprocesses;
import tools.jackson.databind.JsonNode;

/**
 * A watch handler that runs a command for each result. The command receives compact JSON and a newline on stdin, and
 * the index in {@code CONSUL_INDEX}. A nonzero exit status is a failure.
 *
 * <p>Unlike a check, a command that exits by itself keeps its background processes. Handlers start applications, and
 * some mail clients deliver a notification after they have exited.
 *
 * @param output the consumer of the last 4 KiB of the command's output after it exits, or null to inherit this
 *     process's stdout and stderr
 * @param timeout the time after which the command is killed and counts as failed, or null for no limit
 * @param onStart receives each process before its input is written, unless {@code /proc} hides it
 */
public record ScriptWatchHandler(
        List<String> command,
        @Nullable Consumer<String> output,
        @Nullable Duration timeout,
        Consumer<ProcessHandle> onStart)
        implements WatchHandler {
    private static final int MAX_OUTPUT_BYTES = 4096;
    private static final Duration OUTPUT_DRAIN_TIMEOUT = Duration.ofSeconds(1);

    /** Creates a handler without a timeout. */
    public ScriptWatchHandler(List<String> command, @Nullable Consumer<String> output) {
        this(command, output, null, _ -> {});
    }

    /** Returns the command line that runs a script with {@code /bin/sh -c}. */
    static List<String> inShell(String script) {
        return List.of("/bin/sh", "-c", script);
    }

    @Override
    public boolean handle(long index, JsonNode result) throws IOException, InterruptedException {
        DiskIo.run(() -> requireExecutable(command.getFirst()));
        ChildProcess process = start(index);
        try {
            var outputTail = new OutputTail(MAX_OUTPUT_BYTES);
            CountDownLatch outputEnd = outputTail.startReading(process.getInputStream());
            process.handle().ifPresent(onStart);
            byte[] input = Json.write(result);
            // A write to a full pipe ignores both the timeout and interrupts.
            DiskIo.EXECUTOR.execute(() -> writeInput(process, input));
            if (timeout != null && !process.waitFor(timeout)) {
                throw new IOException("timed out after " + GoDuration.format(timeout));
            }
            int code = process.waitFor();
            // Limit the wait, because background processes may keep the pipe open indefinitely.
            var _ = outputEnd.await(OUTPUT_DRAIN_TIMEOUT.toNanos(), TimeUnit.NANOSECONDS);
            if (output != null) {
                output.accept(outputTail.text());
            }
            if (code != 0) {
                throw new IOException("exit status " + code);
            }
            return true;
        } finally {
            // The command is still running after a timeout or an interrupt.
            if (process.isAlive()) {
                process.handle().ifPresent(ProcessTrees::kill);
            }
        }
    }

    private ChildProcess start(long index) throws IOException {
        ProcessBuilder builder = HostEnvironment.restore(new ProcessBuilder(command));
        builder.environment().put("CONSUL_INDEX", Long.toUnsignedString(index));
        // A command that shares the output of this process must also keep its terminal.
        return output == null
                ? ChildProcess.start(builder.redirectOutput(Redirect.INHERIT).redirectError(Redirect.INHERIT))
                : ChildProcess.startInNewSession(builder.redirectErrorStream(true));
    }

    /**
     * Checks the executable. If a whole command line was given in its place, the error omits the arguments, which may
     * be secret.
     */
    private static void requireExecutable(String executable) throws IOException {
        try {
            Subprocesses.requireExecutable(executable);
        } catch (IOException e) {
            String[] words = executable.strip().split("\\s", 2);
            throw words.length == 1
                    ? e
                    : new IOException("cannot run \"%s …\": no such executable; list each argument separately"
                            .formatted(words[0]));
        }
    }

    private static void writeInput(Process process, byte[] input) {
        try (OutputStream in = process.getOutputStream()) {
            in.write(input);
            in.write('\n');
        } catch (IOException e) {
            // The write fails if the command has exited or closed stdin. That is not an error,
            // because the command is not required to read its input.
        }
    }
}
