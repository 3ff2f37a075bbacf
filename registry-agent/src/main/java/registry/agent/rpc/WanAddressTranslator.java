package registry.agent.rpc;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.node.ObjectNode;
import java.util.List;
import registry.api.json.Json;
import registry.rpc.ApiResponse;
import registry.rpc.RouteFlag;
import registry.rpc.ServerClient;
import registry.rpc.ServerRequest;
import registry.server.preparedquery.QueryEndpoint;

/**
 * A {@link ServerClient} decorator that implements {@code translate_wan_addrs}. In responses from
 * other datacenters, it replaces node and service addresses with their {@code wan} tagged
 * addresses.
 */
public record WanAddressTranslator(ServerClient serverClient) implements ServerClient.Forwarding {

    @Override
    public ApiResponse call(ServerRequest request) throws InterruptedException {
        boolean isFar = !request.datacenter().isEmpty();
        return (isFar && request.route().has(RouteFlag.ADDRESSES)
                        || request.route() == QueryEndpoint.EXECUTE)
                ? translated(serverClient.call(request.streamed(false)), isFar, request.pretty())
                : serverClient.call(request);
    }

    private static ApiResponse translated(ApiResponse reply, boolean isFar, boolean pretty) {
        if (!reply.found()) {
            return reply;
        }
        JsonNode answer = Json.tree(reply.body());
        if (!isFar && answer.path("Failovers").asInt() == 0) {
            return reply;
        }
        translate(answer);
        return reply.withBody(pretty ? Json.writePretty(answer) : Json.write(answer));
    }

    /**
     * Translates all addresses in a JSON tree. A node's tagged address is a string, and a service's
     * is an object with an address and a port.
     */
    private static void translate(JsonNode value) {
        if (value instanceof ObjectNode row) {
            for (String of : List.of("", "Service")) {
                JsonNode wan = row.path(of + "TaggedAddresses").path("wan");
                String address = wan.path("Address").asText(wan.asText());
                if (!address.isEmpty()) {
                    row.put(of + "Address", address);
                }
                if (wan.path("Port").asInt() > 0) {
                    row.put(of + "Port", wan.path("Port").asInt());
                }
            }
        }
        value.forEach(WanAddressTranslator::translate);
    }
}
