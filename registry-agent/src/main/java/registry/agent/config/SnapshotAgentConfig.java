package registry.agent.config;

import java.nio.file.Path;
import java.time.Duration;
import org.jspecify.annotations.Nullable;

/** The settings of {@code snapshot_agent}. {@code path} is null if only {@code command} is configured. */
public record SnapshotAgentConfig(
        Duration interval, int retain, @Nullable Path path, String command) {}
