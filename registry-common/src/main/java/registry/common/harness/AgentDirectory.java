package registry.common.harness;

import java.nio.file.Path;
import java.util.Optional;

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

    private static final Optional<Path> OF_THIS_PROCESS =
            Optional.ofNullable(System.getenv(VARIABLE)).flatMap(AgentDirectory::parse);

    private AgentDirectory() {}

    /** Returns the value of {@link #VARIABLE} for a child of this process. */
    public static String valueForChild(Path directory) {
        return ProcessHandle.current().pid() + ":" + directory;
    }

    /** Returns this agent's directory, or empty if {@code test-cluster} did not start the agent. */
    public static Optional<Path> ofThisProcess() {
        return OF_THIS_PROCESS;
    }

    private static Optional<Path> parse(String value) {
        return ProcessHandle.current()
                .parent()
                .map(parent -> parent.pid() + ":")
                .filter(value::startsWith)
                .map(prefix -> Path.of(value.substring(prefix.length())));
    }
}
