package registry.server.faults;

import static java.nio.charset.StandardCharsets.UTF_8;

import com.fasterxml.jackson.databind.JsonNode;
import java.io.IOException;
import registry.api.json.Json;
import registry.rpc.Consistency;
import registry.rpc.ServerRequest;
import registry.server.kv.KvEndpoint;

/**
 * What a server said of a key.
 *
 * @param modified 0 when it is absent
 * @param value empty text when it is absent
 */
record Answer(long modified, String value) {
    static final Answer ABSENT = new Answer(0, "");

    static Answer of(ServerIncarnation server, String key, Consistency consistency)
            throws IOException, InterruptedException {
        var request = ServerRequest.of(KvEndpoint.GET, key).with(consistency);
        var reply = server.call(request);
        if (!reply.found()) {
            return ABSENT;
        }
        JsonNode pair = Json.tree(reply.body()).path(0);
        return new Answer(
                pair.path("ModifyIndex").asLong(),
                new String(pair.path("Value").binaryValue(), UTF_8).strip());
    }
}
