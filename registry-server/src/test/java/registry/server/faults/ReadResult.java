package registry.server.faults;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.IOException;
import registry.api.json.Json;
import registry.rpc.Consistency;
import registry.rpc.Credential;
import registry.rpc.ServerRequest;
import registry.server.kv.KvEndpoint;
import tools.jackson.databind.JsonNode;

/**
 * The result of reading a key from a server.
 *
 * @param modified the key's {@code ModifyIndex}, or 0 if the key does not exist
 * @param value the value, or an empty string if the key does not exist
 */
record ReadResult(long modified, String value) {
    static final ReadResult ABSENT = new ReadResult(0, "");

    static ReadResult of(ServerIncarnation server, String key, Consistency consistency)
            throws IOException, InterruptedException {
        var request = ServerRequest.of(KvEndpoint.GET, Credential.NONE, key).with(consistency);
        var reply = server.call(request);
        if (!reply.found()) {
            return ABSENT;
        }
        JsonNode pair = Json.tree(reply.body()).path(0);
        return new ReadResult(
                pair.path("ModifyIndex").asLong(), new String(pair.path("Value").binaryValue(), UTF_8).strip());
    }
}
