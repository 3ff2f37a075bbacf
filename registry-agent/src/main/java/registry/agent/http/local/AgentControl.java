package registry.agent.http.local;

import java.io.Closeable;
import java.nio.file.Path;
import java.util.List;
import java.util.SortedMap;
import java.util.function.Consumer;
import registry.agent.token.AgentTokens;
import registry.api.Member;
import registry.api.Node;

/** The agent-wide operations that the HTTP API exposes. */
public interface AgentControl {
    /**
     * Reloads the configuration, as SIGHUP does. An invalid configuration is not applied.
     *
     * @return the changed keys that take effect only after a restart
     * @throws registry.api.ApiException if the configuration is invalid
     */
    List<String> reload();

    /**
     * Leaves the cluster gracefully and blocks until the leave is complete. Shutdown then waits up to two seconds for
     * the calling thread to end, so the caller can still write a response.
     */
    void leave();

    /**
     * Returns the agent's statistics, grouped by section. They appear in the output of {@code registry info} and in the
     * {@code Stats} field of {@code /v1/agent/self}.
     */
    SortedMap<String, SortedMap<String, String>> stats();

    /**
     * Subscribes to the agent's log until the returned handle is closed.
     *
     * @param level {@code trace}, {@code debug}, {@code info}, {@code warn} or {@code err}; may be more verbose than
     *     the agent's log level
     * @param json whether to format lines as with {@code log_json}
     * @param lines the consumer of the lines. It runs on the thread that logs a line, and must not block or log.
     */
    Closeable tapLog(String level, boolean json, Consumer<String> lines);

    /** Returns the ACL tokens that this agent uses for its own requests. */
    AgentTokens tokens();

    /** Returns the servers of remote datacenters, or an empty list if none is configured. */
    default List<Member> wanMembers() {
        return List.of();
    }

    /** Returns the directory that holds the agent's data. With {@code -dev}, this is not {@code data_dir}. */
    Path dataDir();

    /** Returns this node as it is registered in the catalog, with Raft indexes of 0. */
    Node node();
}
