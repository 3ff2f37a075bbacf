package registry.agent.http;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import registry.agent.gossip.keyring.KeyringReport;
import registry.api.json.Json;

/** Tests the gossip keyring endpoints. The expected responses are based on recordings of Consul 1.9.8. */
class KeyringRoutesTest {
    private static final String PATH = "/v1/operator/keyring";
    private static final String KEY = "pUqJrVyVRj5jsiYEkM/tFQYfWyJIv4s3XkvDwy7Cu5s=";

    @AutoClose
    private TestApi api;

    @BeforeEach
    void start() throws IOException {
        api = TestApi.start();
    }

    @Test
    void listsKeyCountsByPool() throws IOException {
        api.members.keyringReport =
                new KeyringReport(3, new TreeMap<>(Map.of(KEY, 3)), new TreeMap<>(Map.of(KEY, 2)), new TreeMap<>());
        assertThat(Json.tree(api.send("GET", PATH + "?local-only=1").body()))
                .isEqualTo(Json.tree("""
                                [{"WAN":true,"Datacenter":"dc1","Segment":"","Keys":{"%1$s":1},"PrimaryKeys":{"%1$s":1},"NumNodes":1},
                                 {"WAN":false,"Datacenter":"dc1","Segment":"","Keys":{"%1$s":3},"PrimaryKeys":{"%1$s":2},"NumNodes":3}]
                                """.formatted(KEY).getBytes(UTF_8)));
        assertThat(api.members.keyringRequests).containsExactly("LIST  here");
    }

    @ParameterizedTest
    @CsvSource({"POST, INSTALL", "PUT, USE", "DELETE, REMOVE"})
    void mapsHttpMethodToKeyringOperation(String method, String op) throws IOException {
        api.members.keyringReport = new KeyringReport(1, new TreeMap<>(), new TreeMap<>(), new TreeMap<>());
        byte[] body = "{\"Key\": \"%s\"}".formatted(KEY).getBytes(UTF_8);
        var response = api.send(method, PATH, body);
        assertThat(response.status()).as(response.text()).isEqualTo(200);
        assertThat(response.body()).isEmpty();
        assertThat(api.members.keyringRequests).containsExactly(op + " " + KEY);
    }

    @ParameterizedTest
    @CsvSource({"local-only=true, 400", "local-only=x, 400", "local-only=false, 200", "dc=dc1, 200", "dc=dc2, 500"})
    void changesKeysOnlyInTheRequestedScope(String query, int status) throws IOException {
        api.members.keyringReport = new KeyringReport(1, new TreeMap<>(), new TreeMap<>(), new TreeMap<>());
        byte[] body = "{\"Key\": \"%s\"}".formatted(KEY).getBytes(UTF_8);
        for (String method : List.of("POST", "PUT", "DELETE")) {
            assertThat(api.send(method, PATH + "?" + query, body).status()).isEqualTo(status);
        }
        assertThat(api.members.keyringRequests).hasSize(status == 200 ? 3 : 0);
    }

    @ParameterizedTest
    @CsvSource(
            delimiter = '|',
            value = {
                "?relay-factor=9 | Bad request: Invalid relay-factor: \"9\", expected 0 to 5",
                "?local-only=x | Bad request: Invalid local-only: \"x\", expected true or false"
            })
    void rejectsInvalidParameters(String query, String text) throws IOException {
        var response = api.send("GET", PATH + query);
        assertThat(response.status()).isEqualTo(400);
        assertThat(response.text()).isEqualTo(text);
    }
}
