package registry.haproxy.reload;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Objects;
import org.jspecify.annotations.Nullable;
import registry.common.os.DurableFiles;
import registry.haproxy.config.ControllerConfig;
import registry.haproxy.render.ConfigFile;
import registry.haproxy.render.Structure;
import registry.haproxy.runtime.MasterCli.Processes;
import registry.haproxy.runtime.Worker;

/**
 * The state of HAProxy and its files at the start of a pass.
 *
 * @param worker the current worker, or null if none responds
 * @param previous the worker as an earlier pass last saw it, or null
 * @param isTakeover whether HAProxy still has a configuration that the controller did not generate
 * @param hasMaster whether a master socket is configured
 * @param processes the master's process list, or null if no master responds
 * @param validation the result of the validation that was last requested, or null if it is pending
 * @param loadError the master's explanation of its last failed load, or null if no reload is in progress or has failed
 * @param cannotStart whether HAProxy is down and cannot start with the structure on disk
 */
public record Observation(
        @Nullable Worker worker,
        @Nullable Worker previous,
        boolean isTakeover,
        boolean hasMaster,
        @Nullable Processes processes,
        ConfigWriter.Written written,
        @Nullable Validation validation,
        @Nullable String loadError,
        boolean cannotStart) {
    /** The result of {@code haproxy -c}. The error is null if the configuration is valid. */
    public record Validation(@Nullable String error) {
        /** Validates a structure, which can take seconds. */
        public static Validation of(ControllerConfig config, Structure structure) {
            // HAProxy cannot start without this directory, but "haproxy -c" does not check it.
            Path socket = config.haproxy().installation().socket();
            if (!Files.isDirectory(Objects.requireNonNull(socket.getParent()))) {
                return new Validation("haproxy.socket: directory does not exist: " + socket.getParent());
            }
            try {
                return new Validation(new ConfigFile(config.haproxy()).validate(structure, config.dataDir()));
            } catch (IOException e) {
                return new Validation(DurableFiles.explain(e));
            }
        }
    }

    /** Returns the current worker, or else the last one that was seen. */
    public @Nullable Worker lastKnown() {
        return worker != null ? worker : previous;
    }

    /** Returns the version that HAProxy is running, or 0 if it is down or has none. */
    public long loadedVersion() {
        return worker == null ? 0 : worker.version();
    }
}
