package registry.agent.rpc;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.node.ObjectNode;
import java.util.List;
import registry.api.json.Json;
import registry.common.limit.DecodingMemory;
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
public record WanAddressTranslator(ServerClient serverClient, String localDatacenter)
        implements ServerClient.Forwarding {

    @Override
    public ApiResponse call(ServerRequest request) throws InterruptedException {
        boolean isRemote = !request.datacenter().isEmpty();
        return ((isRemote && request.route().has(RouteFlag.ADDRESSES))
                        || request.route() == QueryEndpoint.EXECUTE)
                ? translated(serverClient.call(request.streamed(false)), request.pretty())
                : serverClient.call(request);
    }

    private ApiResponse translated(ApiResponse response, boolean pretty) {
        if (!response.found()) {
            return response;
        }
        JsonNode body = DecodingMemory.tree(response.body());
        // A prepared query names the datacenter of its instances. Even a remote query can fail over
        // to the local datacenter.
        if (body.path("Datacenter").asText().equals(localDatacenter)) {
            return response;
        }
        translate(body);
        return response.withBody(pretty ? Json.writePretty(body) : Json.write(body));
    }

    /**
     * Replaces the addresses in a JSON tree with their {@code wan} tagged addresses, if present. A
     * node's tagged address is a string. A service's tagged address is an object with an address
     * and a port.
     */
    private static void translate(JsonNode value) {
        if (value instanceof ObjectNode row) {
            for (String prefix : List.of("", "Service")) {
                JsonNode wan = row.path(prefix + "TaggedAddresses").path("wan");
                String address = wan.path("Address").asText(wan.asText());
                if (!address.isEmpty()) {
                    row.put(prefix + "Address", address);
                }
                if (wan.path("Port").asInt() > 0) {
                    row.put(prefix + "Port", wan.path("Port").asInt());
                }
            }
        }
        value.forEach(WanAddressTranslator::translate);
    }
}
