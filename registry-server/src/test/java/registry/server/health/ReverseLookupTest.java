package registry.server.health;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.TreeMap;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.Test;
import registry.api.json.Json;
import registry.common.net.AddressKey;
import registry.server.TestServer;
import tools.jackson.databind.JsonNode;

class ReverseLookupTest {
    /** The spellings of service addresses, with their keys. */
    private static final Map<String, String> ADDRESSES = new TreeMap<>(Map.of(
            "10.0.1.1", "8:0a000101",
            "::ffff:10.0.1.1", "8:0a000101",
            "10.0.1.16", "8:0a000110",
            "10.0.2.1", "8:0a000201",
            "a00:101::1", "32:0a000101000000000000000000000001",
            "0A00:0101:0:0:0:0:0:1", "32:0a000101000000000000000000000001",
            "a00:101::1%absent0", "32:0a000101000000000000000000000001",
            "db.example.com", "",
            "", ""));

    @AutoClose
    private final TestServer test = new TestServer();

    @Test
    void findsInstanceAtAddressOrInNetworkAfterRandomChanges() {
        var random = new Random(1);
        List<String> addresses = List.copyOf(ADDRESSES.keySet());
        Map<String, String> keyByService = new TreeMap<>();
        for (int step = 0; step < 200; step++) {
            String service = "s" + random.nextInt(5);
            if (random.nextInt(4) == 0) {
                test.deregister("{\"Node\":\"h\",\"ServiceID\":\"%s\"}".formatted(service));
                keyByService.remove(service);
            } else {
                String address = addresses.get(random.nextInt(addresses.size()));
                test.register(
                        "{\"Node\":\"h\",\"Address\":\"10.0.0.1\",\"Service\":{\"Service\":\"%s\",\"Address\":\"%s\"}}"
                                .formatted(service, address));
                keyByService.put(service, ADDRESSES.get(address));
            }
            for (String address : List.of("10.0.1.1", "10.0.1.16", "10.0.0.1", "a00:101::1")) {
                String key = AddressKey.of(address);
                assertThat(lookUp(key))
                        .isEqualTo(keyByService.keySet().stream()
                                .filter(name -> keyByService.get(name).equals(key))
                                .limit(1)
                                .toList());
            }
            for (String network :
                    List.of(AddressKey.of("0a0001", 8), AddressKey.of("0a0", 32), AddressKey.of("0b", 8))) {
                List<String> inside = keyByService.keySet().stream()
                        .filter(name -> keyByService.get(name).startsWith(network))
                        .toList();
                assertThat(lookUp(network)).hasSize(Math.min(1, inside.size())).isSubsetOf(inside);
            }
        }
    }

    private List<String> lookUp(String key) {
        JsonNode nodes =
                Json.tree(test.get("GET /v1/internal/ui/nodes", "", UiEndpoint.SERVICE_ADDRESS_PARAM + "=" + key)
                        .body());
        return nodes.findValuesAsString("Service");
    }
}
