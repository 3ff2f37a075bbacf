package registry.agent.watch;

import com.fasterxml.jackson.databind.JsonNode;
import java.io.IOException;
import java.io.OutputStream;
import java.lang.ProcessBuilder.Redirect;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;
import registry.agent.check.OutputTail;
import registry.agent.check.ScriptCheck;
import registry.api.json.Json;
import registry.common.os.DiskIo;
import registry.common.os.HostEnvironment;

/**
 * Runs a program for each result: compact JSON and a newline on its standard input, the index in
 * {@code CONSUL_INDEX}. It fails when the program does.
 *
 * @param output gets the last 4 KiB that the program has written, when it has ended; null for the
 *     standard output and error of this process
 */
public record ScriptWatchHandler(List<String> command, @Nullable Consumer<String> output)
        implements WatchHandler {
    private static final int MAX_OUTPUT = 4096;
    private static final Duration GRACE = Duration.ofSeconds(1);

    /** Splits a command into words, as a shell does. */
    public static List<String> inShell(String script) {
        return List.of("/bin/sh", "-c", script);
    }

    @Override
    public boolean handle(long index, JsonNode result) throws IOException, InterruptedException {
        List<String> words = new ArrayList<>(command);
        words.set(0, DiskIo.call(() -> ScriptCheck.resolve(words.getFirst())));
        ProcessBuilder builder = HostEnvironment.restore(new ProcessBuilder(words));
        builder.environment().put("CONSUL_INDEX", Long.toUnsignedString(index));
        if (output == null) {
            builder.redirectOutput(Redirect.INHERIT).redirectError(Redirect.INHERIT);
        } else {
            builder.redirectErrorStream(true);
        }
        Process process = DiskIo.call(builder::start);
        try {
            var written = new OutputTail(MAX_OUTPUT);
            Thread reader = written.read(process.getInputStream());
            feed(process, result);
            int code = process.waitFor();
            // Its background processes may keep the pipe open for ever.
            reader.join(GRACE);
            if (output != null) {
                output.accept(written.text());
            }
            if (code != 0) {
                throw new IOException("exit status " + code);
            }
            return true;
        } finally {
            // Interrupted before its end: the program is killed.
            process.descendants().forEach(ProcessHandle::destroyForcibly);
            process.destroyForcibly();
        }
    }

    private static void feed(Process process, JsonNode result) {
        try (OutputStream in = process.getOutputStream()) {
            in.write(Json.write(result));
            in.write('\n');
        } catch (IOException e) {
            // A program that does not read its input is fine.
        }
    }
}
