package registry.consul;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.util.ArrayList;
import java.util.List;
import registry.api.json.Json;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.node.JsonNodeFactory;

/**
 * The content of a Consul snapshot's {@code meta.json}.
 *
 * @param servers the addresses of the cluster's servers
 * @param json the complete document
 */
public record SnapshotMeta(int version, String id, long index, long term, List<String> servers, JsonNode json) {
    /** The only version of the format of {@code meta.json}. */
    static final int VERSION = 1;

    /** The metadata of a data directory without a snapshot. */
    static final SnapshotMeta NONE =
            new SnapshotMeta(VERSION, "", 0, 0, List.of(), JsonNodeFactory.instance.objectNode());

    static SnapshotMeta of(byte[] content) throws IOException {
        JsonNode json;
        try {
            json = Json.tree(content);
        } catch (UncheckedIOException e) {
            throw new IOException("the snapshot's meta.json is not valid JSON", e);
        }
        List<String> servers = new ArrayList<>();
        json.path("Configuration")
                .path("Servers")
                .forEach(server -> servers.add(server.path("Address").asString("")));
        return new SnapshotMeta(
                json.path("Version").intValue(0),
                json.path("ID").asString(""),
                json.path("Index").longValue(0),
                json.path("Term").longValue(0),
                List.copyOf(servers),
                json);
    }
}
