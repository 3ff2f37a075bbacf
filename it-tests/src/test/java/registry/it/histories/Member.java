package registry.it.histories;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static registry.testsupport.Waits.WAIT_TIMEOUT;

import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Map;
import java.util.Objects;
import java.util.UUID;
import org.jspecify.annotations.Nullable;
import registry.api.json.Json;
import registry.common.client.RegistryClient.Response;
import registry.it.fixture.Node;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.node.MissingNode;

/**
 * An agent of an {@link OperatedCluster}. Unlike a {@link Node}, it can get another name, address or data directory
 * between two runs. Any thread may send requests, and a request that gets no response has the status 0.
 */
final class Member {
    private static final Duration REQUEST_TIMEOUT = Duration.ofSeconds(20);

    final boolean isServer;
    String name;
    String address;
    JoinRoute route = JoinRoute.ADVERTISED_ADDRESS;
    int bootstrapExpect;
    Path dataDir;
    boolean isPaused;

    /** The ACL token of the requests whose path has none, or an empty string. */
    String token = "";

    /** The current run, or null while the agent is stopped. */
    volatile @Nullable Node run;

    Member(String name, String address, boolean isServer, Path directory) {
        this.name = name;
        this.address = address;
        this.isServer = isServer;
        dataDir = directory.resolve(name);
    }

    boolean isRunning() {
        return run != null && !isPaused;
    }

    Node node() {
        return Objects.requireNonNull(run, () -> name + " is stopped");
    }

    /** Gives the agent an empty data directory for its next run. */
    void wipe() {
        dataDir = dataDir.resolveSibling(name + "-" + UUID.randomUUID());
    }

    Response send(String method, String path) {
        return send(method, path, new byte[0], REQUEST_TIMEOUT);
    }

    Response send(String method, String path, byte[] body) {
        return send(method, path, body, REQUEST_TIMEOUT);
    }

    Response send(String method, String path, byte[] body, Duration timeout) {
        Node node = run;
        try {
            return node == null ? noResponse("stopped") : node.client().send(method, withToken(path), body, timeout);
        } catch (IOException e) {
            return noResponse(e.toString());
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            throw new IllegalStateException("interrupted while waiting for " + name, e);
        }
    }

    private String withToken(String path) {
        return token.isEmpty() || path.contains("?token=")
                ? path
                : path + (path.contains("?") ? "&" : "?") + "token=" + token;
    }

    /** Sends {@code body} as JSON, asserts the status 200, and returns the parsed response. */
    JsonNode call(String method, String path, Map<String, ?> body) {
        Response response = send(method, path, body.isEmpty() ? new byte[0] : Json.write(body), WAIT_TIMEOUT);
        assertThat(response.status())
                .as("%s %s on %s: %s", method, path, name, response.text())
                .isEqualTo(200);
        return response.body().length == 0 ? MissingNode.getInstance() : Json.tree(response.body());
    }

    private static Response noResponse(String reason) {
        return new Response(0, reason.getBytes(UTF_8), Map.of());
    }

    /** Returns the parsed body, or a missing node if the request fails. */
    JsonNode get(String path) {
        Response response = send("GET", path);
        return response.isOk() ? Json.tree(response.body()) : MissingNode.getInstance();
    }

    JsonNode self() {
        return get("/v1/agent/self");
    }

    String nodeId() {
        return self().at("/Config/NodeID").asString();
    }

    JsonNode raftStats() {
        return self().at("/Stats/raft");
    }

    long lastLogIndex() {
        return raftStats().path("last_log_index").asLong();
    }

    boolean isLeader() {
        return raftStats().path("state").asString().equals("Leader");
    }

    @Override
    public String toString() {
        return name;
    }
}
