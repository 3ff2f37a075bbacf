package registry.haproxy.reload;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Objects;
import java.util.concurrent.CompletableFuture;
import org.jspecify.annotations.Nullable;
import registry.common.os.DurableFiles;
import registry.common.task.Clock;
import registry.common.task.Loop;
import registry.haproxy.config.ControllerConfig;
import registry.haproxy.reload.Observation.Validation;
import registry.haproxy.render.ConfigFile;
import registry.haproxy.render.Structure;

/** Runs {@code haproxy -c} in the background, where it can take seconds. Thread-safe. */
public final class ConfigValidator implements AutoCloseable {
    private final Loop loop;
    private final Runnable onResult;
    private volatile CompletableFuture<Validation> result = new CompletableFuture<>();

    public ConfigValidator(Clock clock, Runnable onResult) {
        this.onResult = onResult;
        this.loop = new Loop("config-validator", clock, _ -> Loop.UNTIL_WOKEN);
        loop.start();
    }

    /** Starts a validation, and discards the result of any earlier one. */
    public void validate(ControllerConfig config, Structure structure) {
        var next = new CompletableFuture<Validation>();
        result = next;
        loop.execute(() -> {
            if (next.equals(result)) {
                next.complete(new Validation(error(config, structure)));
                onResult.run();
            }
        });
    }

    /** Returns the result of the last validation, or null if it has not finished. */
    public @Nullable Validation result() {
        return result.getNow(null);
    }

    private static @Nullable String error(ControllerConfig config, Structure structure) {
        // HAProxy cannot start without this directory, but "haproxy -c" does not check it.
        Path socketDirectory =
                Objects.requireNonNull(config.haproxy().installation().socket().getParent());
        try {
            return Files.isDirectory(socketDirectory)
                    ? new ConfigFile(config.haproxy()).validate(structure, config.dataDir())
                    : "haproxy.socket: directory does not exist: " + socketDirectory;
        } catch (IOException e) {
            return DurableFiles.explain(e);
        }
    }

    @Override
    public void close() {
        loop.close();
    }
}
