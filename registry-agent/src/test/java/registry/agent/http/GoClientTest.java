package registry.agent.http;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** Tests requests from the current Go client, which sends fields that Consul 1.9.8 rejects. */
class GoClientTest {
    @Test
    void acceptsAllRecordedRequestBodies() throws IOException {
        String table;
        try (var in = GoClientTest.class.getResourceAsStream("go-client.txt")) {
            table = new String(in.readAllBytes(), UTF_8);
        }
        try (var api = TestApi.start()) {
            for (String line : table.lines().toList()) {
                if (!line.isEmpty() && !line.startsWith("#")) {
                    String[] parts = line.split(" ", 3);
                    byte[] body = parts.length == 3 ? parts[2].getBytes(UTF_8) : new byte[0];
                    var response = api.send(parts[0], parts[1], body);
                    assertThat(response.status())
                            .as("%s\n%s", line, response.text())
                            .isEqualTo(200);
                }
            }
        }
    }

    /** An unsupported field must cause an error that names the field, instead of being silently ignored. */
    @ParameterizedTest
    @CsvSource(
            delimiter = '|',
            quoteCharacter = '`',
            value = {
                "/v1/agent/service/register|{'Name':'a','Ports':[{'Name':'http','Port':80}]}|Ports is set to [{'Name':'http','Port':80}], but this field is not supported; remove the field",
                "/v1/agent/service/register|{'Name':'a','Connect':{'SidecarService':{}}}|Connect.SidecarService is not supported, because there is no service mesh",
                "/v1/agent/service/register|{'Name':'a','Partition':'p'}|Partition is set to 'p', but this field is not supported; remove the field",
                "/v1/agent/check/register|{'Name':'a','Interval':'1s','OSService':'w'}|OSService is set to 'w', but this field is not supported; remove the field"
            })
    void rejectsUnsupportedFieldsByName(String path, String body, String error) throws IOException {
        try (var api = TestApi.start()) {
            var response = api.send("PUT", path, body.replace('\'', '"').getBytes(UTF_8));
            assertThat(response.status()).isEqualTo(400);
            assertThat(response.text().replace('"', '\'')).isEqualTo("Request decode failed: " + error);
        }
    }

    @Test
    void storesSocketPathAndLocality() throws IOException {
        String locationFields = "\"SocketPath\":\"/run/a\",\"Locality\":{\"Region\":\"eu\",\"Zone\":\"a\"}";
        byte[] body = ("{\"Name\":\"a\"," + locationFields + "}").getBytes(UTF_8);
        try (var api = TestApi.start()) {
            assertThat(api.send("PUT", "/v1/agent/service/register", body).status())
                    .isEqualTo(200);
            assertThat(api.send("GET", "/v1/agent/service/a").text()).contains(locationFields);
            assertThat(api.servers.writes)
                    .extracting(call -> new String(call.body(), UTF_8))
                    .anySatisfy(call -> assertThat(call).contains(locationFields));
        }
    }

    /** The settings of an externally managed proxy are stored unchanged in the agent and in the catalog. */
    @Test
    void storesProxySettings() throws IOException {
        String proxy = "{\"DestinationServiceName\":\"web\",\"LocalServicePort\":80}";
        String body = "{\"Kind\":\"connect-proxy\",\"Name\":\"p\",\"Port\":1,\"Proxy\":" + proxy + "}";
        try (var api = TestApi.start()) {
            assertThat(api.send("PUT", "/v1/agent/service/register", body.getBytes(UTF_8))
                            .status())
                    .isEqualTo(200);
            assertThat(api.send("GET", "/v1/agent/service/p").text()).contains("\"Proxy\":" + proxy);
            assertThat(api.servers.writes)
                    .extracting(call -> new String(call.body(), UTF_8))
                    .anySatisfy(call -> assertThat(call).contains("\"DestinationServiceName\":\"web\""));
        }
    }

    /** Some applications send an empty check definition when no check is configured. The agent must ignore it. */
    @ParameterizedTest
    @CsvSource(
            delimiter = '|',
            quoteCharacter = '`',
            value = {
                "{}",
                "{'Name':'','HTTP':'','Header':null,'Interval':0,'Timeout':0,'TTL':0,'TLSSkipVerify':false}",
                "{'Interval':'','Timeout':'0s','ScriptArgs':[],'Namespace':''}"
            })
    void ignoresEmptyCheck(String check) throws IOException {
        try (var api = TestApi.start()) {
            String body = "{'Name':'web','Check':" + check + "}";
            byte[] json = body.replace('\'', '"').getBytes(UTF_8);
            assertThat(api.send("PUT", "/v1/agent/service/register", json).status())
                    .isEqualTo(200);
            assertThat(api.local.checks()).isEmpty();
        }
    }
}
