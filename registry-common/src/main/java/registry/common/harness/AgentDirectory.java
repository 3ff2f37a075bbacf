package registry.common.harness;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Optional;
import org.jspecify.annotations.Nullable;

/**
 * The private directory through which {@code registry test-cluster} controls one of its agents. An agent without such a
 * directory has no {@link DropList} and accepts no test commands.
 *
 * <p>The directory is passed in an environment variable, together with the process ID of {@code test-cluster}. The
 * variable counts only in a direct child of that process, so it has no effect on an agent that has merely inherited or
 * copied it.
 */
public final class AgentDirectory {
    /** The name of the environment variable, whose value is {@code PID:PATH}. */
    public static final String VARIABLE = "REGISTRY_TEST_AGENT";

    private static final Optional<Path> OF_THIS_PROCESS = parse(readVariable());

    private AgentDirectory() {}

    /** Returns the value of {@link #VARIABLE} for a child of this process. */
    public static String valueForChild(Path directory) {
        return ProcessHandle.current().pid() + ":" + directory;
    }

    /** Returns this agent's directory, or empty if {@code test-cluster} did not start the agent. */
    public static Optional<Path> ofThisProcess() {
        return OF_THIS_PROCESS;
    }

    /**
     * Avoids {@link System#getenv}, because the configuration loader uses this class before the agent has called
     * {@code HostEnvironment.startProcessesByForking}.
     */
    private static @Nullable String readVariable() {
        try {
            String environment = "\0" + new String(Files.readAllBytes(Path.of("/proc/self/environ")), UTF_8);
            String prefix = "\0" + VARIABLE + "=";
            int start = environment.indexOf(prefix);
            return start < 0
                    ? null
                    : environment.substring(start + prefix.length(), environment.indexOf('\0', start + 1));
        } catch (IOException unreadable) {
            return null;
        }
    }

    private static Optional<Path> parse(@Nullable String value) {
        if (value == null) {
            return Optional.empty();
        }
        return ProcessHandle.current()
                .parent()
                .map(parent -> parent.pid() + ":")
                .filter(value::startsWith)
                .map(prefix -> Path.of(value.substring(prefix.length())));
    }
}
