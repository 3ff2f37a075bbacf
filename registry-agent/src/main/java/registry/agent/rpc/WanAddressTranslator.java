package registry.agent.rpc;

import java.util.List;
import registry.api.json.Json;
import registry.common.limit.DecodingMemory;
import registry.common.net.IpAddresses;
import registry.rpc.ApiResponse;
import registry.rpc.RouteFlag;
import registry.rpc.ServerClient;
import registry.rpc.ServerRequest;
import registry.server.preparedquery.QueryEndpoint;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.node.ObjectNode;

/**
 * A {@link ServerClient} decorator that implements {@code translate_wan_addrs}. In responses from other datacenters, it
 * replaces node and service addresses with their WAN tagged addresses.
 */
public record WanAddressTranslator(ServerClient serverClient, String localDatacenter)
        implements ServerClient.Forwarding {

    @Override
    public ApiResponse call(ServerRequest request) throws InterruptedException {
        boolean isRemote = !request.datacenter().isEmpty();
        return ((isRemote && request.route().has(RouteFlag.ADDRESSES)) || request.route() == QueryEndpoint.EXECUTE)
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
        if (body.path("Datacenter").asString("").equals(localDatacenter)) {
            return response;
        }
        translate(body);
        return response.withBody(pretty ? Json.writePretty(body) : Json.write(body));
    }

    /** Replaces the addresses and ports in a JSON tree with their WAN counterparts, if present. */
    private static void translate(JsonNode value) {
        if (value instanceof ObjectNode row) {
            for (String prefix : List.of("", "Service")) {
                JsonNode tagged = row.path(prefix + "TaggedAddresses");
                String address = wanAddress(row.path(prefix + "Address").asString(""), tagged);
                if (!address.isEmpty()) {
                    row.put(prefix + "Address", address);
                }
                int port = tagged.path("wan").path("Port").asInt();
                if (port > 0) {
                    row.put(prefix + "Port", port);
                }
            }
        }
        value.forEach(WanAddressTranslator::translate);
    }

    /**
     * Returns {@code wan_ipv4} or {@code wan_ipv6}, according to the family of the address, or else {@code wan}, or an
     * empty string. The first two default to the address itself, and such a default does not hide {@code wan}.
     */
    private static String wanAddress(String address, JsonNode tagged) {
        String ofFamily = address(tagged.path(IpAddresses.isV6(address) ? "wan_ipv6" : "wan_ipv4"));
        boolean isSet = !ofFamily.isEmpty() && !ofFamily.equals(address);
        return isSet ? ofFamily : address(tagged.path("wan"));
    }

    /** Reads a tagged address, which is a string for a node and an object for a service. */
    private static String address(JsonNode tagged) {
        return tagged.path("Address").asString(tagged.asString(""));
    }
}
