package registry.agent;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.util.Objects;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import registry.api.ApiException;
import registry.common.harness.AgentDirectory;

/**
 * Executes the commands that {@code registry test-cluster} writes to this agent's standard input. Each line has the
 * form {@code ID COMMAND ARGUMENT}. The response is a file named {@code ID} in the {@link AgentDirectory}. It contains
 * the error message, or nothing if the command succeeded.
 */
public final class TestCommandReader {
    private static final Logger log = LoggerFactory.getLogger(TestCommandReader.class);

    /** An operation that the HTTP API does not offer. */
    public enum Command {
        /** Does nothing. The response shows that the agent has finished starting. */
        PING,
        /** Marks the gossip member that the argument names as failed. */
        FAIL,
        /** Ends all lock-delays. The agent must be the leader. */
        CLEAR_LOCK_DELAYS,
        /**
         * Reloads only the services and checks. A full reload would discard the tokens that were set through the API.
         */
        RELOAD_DEFINITIONS
    }

    private final Path directory;
    private final ClusterComponents cluster;
    private final Runnable reloadDefinitions;

    private TestCommandReader(Path directory, ClusterComponents cluster, Runnable reloadDefinitions) {
        this.directory = directory;
        this.cluster = cluster;
        this.reloadDefinitions = reloadDefinitions;
    }

    /** Starts reading commands if {@code test-cluster} started this agent. */
    static void startInTestCluster(ClusterComponents cluster, Runnable reloadDefinitions) {
        AgentDirectory.ofThisProcess()
                .map(directory -> new TestCommandReader(directory, cluster, reloadDefinitions))
                .ifPresent(reader ->
                        Thread.ofPlatform().daemon().name("test-commands").start(reader::read));
    }

    private void read() {
        var in = new BufferedReader(new InputStreamReader(System.in, UTF_8));
        try {
            for (String line = in.readLine(); line != null; line = in.readLine()) {
                String[] words = line.split(" ", 3);
                String error = execute(Command.valueOf(words[1]), words[2]);
                Path draft = Files.writeString(directory.resolve("response.new"), error);
                Files.move(draft, directory.resolve(words[0]), StandardCopyOption.ATOMIC_MOVE);
            }
        } catch (IOException e) {
            log.error("failed to serve test-cluster commands", e);
        }
    }

    private String execute(Command command, String argument) {
        try {
            switch (command) {
                case PING -> {}
                case FAIL -> cluster.membership.markFailed(argument);
                case CLEAR_LOCK_DELAYS -> Objects.requireNonNull(cluster.server).clearLockDelays();
                case RELOAD_DEFINITIONS -> reloadDefinitions.run();
            }
            return "";
        } catch (ApiException e) {
            return e.text();
        }
    }
}
