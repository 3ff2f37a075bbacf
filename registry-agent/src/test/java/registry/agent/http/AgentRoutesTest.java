package registry.agent.http;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.util.List;
import java.util.TreeMap;
import java.util.function.IntFunction;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.NullSource;
import org.junit.jupiter.params.provider.ValueSource;
import registry.agent.config.AgentConfig;
import registry.agent.config.TestConfigs;
import registry.agent.gossip.keyring.KeyringReport;
import registry.api.Member;
import registry.api.Recheck;
import registry.api.json.Json;
import registry.rpc.ApiResponse;
import tools.jackson.databind.JsonNode;

/**
 * Tests the {@code /v1/agent} endpoints, and the stub implementations of {@code /v1/coordinate/datacenters} and
 * {@code /v1/config}.
 */
class AgentRoutesTest {
    @AutoClose
    private TestApi api;

    @BeforeEach
    void start() throws IOException {
        api = TestApi.start();
    }

    private Wire.Response put(String path, String json) throws IOException {
        return api.send("PUT", path, json.replace('\'', '"').getBytes(StandardCharsets.UTF_8));
    }

    private Wire.Response put(String path) throws IOException {
        return api.send("PUT", path);
    }

    private void register(String json) throws IOException {
        var response = put("/v1/agent/service/register", json);
        assertThat(response.status()).as(response.text()).isEqualTo(200);
        assertThat(response.body()).isEmpty();
        assertThat(response.header("Content-Type")).isNull();
    }

    private JsonNode get(String path) throws IOException {
        return Json.tree(api.send("GET", path).body());
    }

    @Test
    void rejectsHttpChecksThatAllowRequestInjection() throws IOException {
        String check = "{'Name': 'c', 'Interval': '1s', 'HTTP': 'http://a/%s', %s}";
        for (String invalid : List.of(
                check.formatted("", "'Method': 'SET a b\\r\\nGET'"),
                check.formatted("", "'Header': {'X': ['a\\r\\nX: b']}"),
                check.formatted("", "'Header': {'X: a\\r\\nX': ['b']}"),
                check.formatted("\\n", "'Method': 'GET'"))) {
            Wire.Response response = put("/v1/agent/check/register", invalid);
            assertThat(response.status()).as(invalid).isEqualTo(400);
            assertThat(response.text()).startsWith("Invalid check: net/http: ");
        }
        String valid = check.formatted("a b", "'Header': {'X': ['a\\n']}");
        assertThat(put("/v1/agent/check/register", valid).status()).isEqualTo(200);
    }

    @Test
    void limitsServiceTo128Checks() throws IOException {
        String service = "{'Name': 'web', 'Checks': [%s]}";
        IntFunction<String> check = n -> "{'CheckID': 'c%d', 'TTL': '1m'}".formatted(n);
        String maxChecks = IntStream.range(0, 128).mapToObj(check).collect(Collectors.joining(","));
        register(service.formatted(maxChecks));
        register(service.formatted(maxChecks));
        for (String tooMany : List.of(maxChecks + "," + check.apply(128), check.apply(128))) {
            Wire.Response response = put("/v1/agent/service/register", service.formatted(tooMany));
            assertThat(response.status()).isEqualTo(400);
            assertThat(response.text()).isEqualTo("A service is limited to 128 checks");
        }
        String standalone = "{'Name': 'c128', 'ServiceID': 'web', 'TTL': '1m'}";
        assertThat(put("/v1/agent/check/register", standalone).status()).isEqualTo(400);
        assertThat(put("/v1/agent/service/maintenance/web?enable=true").status())
                .isEqualTo(200);
    }

    @Test
    void recheckNeedsNewPassingUpdateOfTtlCheckOnly() throws IOException {
        register("{'Name': 'db'}");
        register("{'Name': 'web', 'Checks': [{'CheckID': 'ttl', 'TTL': '1m'}, {'AliasService': 'db'}]}");
        put("/v1/agent/check/pass/ttl");
        put("/v1/agent/service/maintenance/web?enable=true");

        Recheck first = recheck("");
        assertThat(first.pending()).containsExactly("ttl");
        register("{'Name': 'web', 'Checks': [{'CheckID': 'ttl', 'TTL': '1m'}, {'AliasService': 'db'}]}");
        assertThat(recheck(first.since())).isEqualTo(first);
        put("/v1/agent/check/warn/ttl");
        assertThat(recheck(first.since())).isEqualTo(first);
        put("/v1/agent/check/pass/ttl");
        assertThat(recheck(first.since()).pending()).isEmpty();

        assertThat(recheck("").pending()).containsExactly("ttl");
        assertThat(put("/v1/agent/service/recheck/web?since=x").status()).isEqualTo(400);
        assertThat(put("/v1/agent/service/recheck/other").status()).isEqualTo(404);
    }

    private Recheck recheck(String since) throws IOException {
        return Json.read(put("/v1/agent/service/recheck/web?since=" + since).body(), Recheck.class);
    }

    @Test
    void blocksOnServiceContentHash() throws IOException {
        register("{'Name': 'min'}");
        String hash = api.send("GET", "/v1/agent/service/min").header("X-Consul-ContentHash");
        assertThat(get("/v1/agent/service/min").get("ContentHash").stringValue())
                .isEqualTo(hash);
        try (Wire waiting = api.wire();
                Wire other = api.wire();
                Wire brief = api.wire()) {
            brief.get("/v1/agent/service/min?wait=50ms&hash=" + hash);
            assertThat(brief.response().header("X-Consul-ContentHash")).isEqualTo(hash);
            other.get("/v1/agent/service/min?wait=20s&hash=abc");
            assertThat(other.response().header("X-Consul-ContentHash")).isEqualTo(hash);
            waiting.get("/v1/agent/service/min?wait=20s&hash=" + hash);
            register("{'Name': 'min', 'Port': 1}");
            var changed = waiting.response();
            assertThat(changed.header("X-Consul-ContentHash")).isNotEqualTo(hash);
            assertThat(Json.tree(changed.body()).get("Port").intValue()).isEqualTo(1);
        }
    }

    @Test
    void servesAgentInformationAndLifecycleEndpoints() throws IOException {
        JsonNode self = get("/v1/agent/self");
        assertThat(self.at("/Config/NodeName").stringValue()).isEqualTo("n1");
        assertThat(self.at("/Config/NodeID").stringValue()).hasSize(36);
        assertThat(self.at("/Member/Name").stringValue()).isEqualTo("n1");
        // Nomad, Terraform and the Go client's test utilities read these fields.
        JsonNode debug = self.get("DebugConfig");
        assertThat(debug.get("SerfAdvertiseAddrLAN").stringValue()).isEqualTo("tcp://127.0.0.1:8301");
        assertThat(debug.get("DNSAddrs"))
                .extracting(JsonNode::stringValue)
                .containsExactly("tcp://127.0.0.1:8600", "udp://127.0.0.1:8600");
        assertThat(debug.get("DNSPort").intValue()).isEqualTo(8600);
        assertThat(debug.get("DNSDomain").stringValue()).isEqualTo("consul.");
        assertThat(debug.get("ACLDefaultPolicy").stringValue()).isEqualTo("allow");
        assertThat(debug.get("PrimaryDatacenter").stringValue()).isEqualTo("dc1");
        assertThat(self.at("/Config/PrimaryDatacenter").stringValue()).isEqualTo("dc1");
        assertThat(self.get("Coord").isNull()).isTrue();
        assertThat(get("/v1/agent/members?filter=Tags.role==consul")).hasSize(1);
        assertThat(get("/v1/agent/members?filter=Status!=1")).isEmpty();
        assertThat(get("/v1/agent/metrics").at("/Gauges/0/Name").stringValue()).isEqualTo("consul.runtime.alloc_bytes");
        assertThat(get("/v1/agent/version").get("HumanVersion").stringValue()).isNotEmpty();
        assertThat(put("/v1/agent/reload").status()).isEqualTo(200);
        assertThat(put("/v1/agent/leave").status()).isEqualTo(200);
        assertThat(api.control).containsExactly("reload", "leave");
    }

    @Test
    void serverThatReplicatesAclsReportsItsPrimaryDatacenter() throws IOException {
        api.close();
        AgentConfig config = TestApi.config("{}");
        var wan = TestConfigs.with(config.wan(), "primary", "dc0");
        api = new TestApi(TestConfigs.with(config, "wan", wan), null);
        api.http.start();
        JsonNode self = get("/v1/agent/self");
        assertThat(self.at("/Config/PrimaryDatacenter").stringValue()).isEqualTo("dc0");
        assertThat(self.at("/DebugConfig/PrimaryDatacenter").stringValue()).isEqualTo("dc0");
    }

    @Test
    void recordsRequestMetrics() throws IOException {
        api.close();
        api = TestApi.start("{\"telemetry\": {\"prometheus_retention_time\": \"1m\", \"disable_hostname\": true}}");
        api.send("PUT", "/v1/kv/a", "x".getBytes(StandardCharsets.UTF_8));
        api.send("GET", "/v1/kv/a");
        api.send("GET", "/v1/kv/a");
        api.send("GET", "/v1/agent/self");
        var response = api.send("GET", "/v1/agent/metrics?format=prometheus");
        assertThat(response.status()).isEqualTo(200);
        assertThat(response.header("Content-Type")).isEqualTo("text/plain; version=0.0.4; charset=utf-8");
        assertThat(response.text())
                .contains(
                        "consul_api_http_count{method=\"GET\",path=\"v1_kv_\"} 2\n",
                        "consul_api_http_count{method=\"PUT\",path=\"v1_kv_\"} 1\n",
                        "consul_api_http_count{method=\"GET\",path=\"v1_agent_self\"} 1\n",
                        "consul_http_GET_v1_kv___count 2\n",
                        "# TYPE consul_runtime_alloc_bytes gauge\n");
    }

    /** Status 415 means that the request selects the Prometheus format, which is disabled here. */
    @ParameterizedTest
    @CsvSource(
            delimiter = '|',
            value = {
                "application/openmetrics-text;version=1.0.0 | 415",
                "application/vnd.google.protobuf;q=0.6, Application/OpenMetrics-Text;version=1.0.0;q=0.5 | 415",
                "application/json, */* | 200"
            })
    void selectsMetricsFormatByAnyAcceptedType(String accept, int status) throws IOException {
        assertThat(api.send("GET", "/v1/agent/metrics", "Accept: " + accept).status())
                .isEqualTo(status);
    }

    @ParameterizedTest
    @CsvSource({"max_stale=1s, DEFAULT", "max_stale=1m, STALE", "stale, STALE"})
    void readOnlyTransactionObeysMaxStale(String query, String servedAs) throws IOException {
        api.close();
        api = new TestApi(
                TestApi.config("{}"),
                request -> ApiResponse.json(Json.write(request.consistency().name()))
                        .with(new ApiResponse.QueryMeta(false, 1, true, 5_000)));
        api.http.start();

        assertThat(put("/v1/txn?" + query, "[{'KV': {'Verb': 'get', 'Key': 'a'}}]")
                        .text())
                .contains(servedAs);
    }

    @ParameterizedTest
    @CsvSource({"max_stale=1s, leader", "max_stale=1m, stale"})
    void reportsConsistencyOfReadThatMaxStaleRepeats(String query, String effective) throws IOException {
        api.close();
        api = new TestApi(
                TestApi.config("{}"),
                request -> ApiResponse.json(Json.write("")).with(new ApiResponse.QueryMeta(false, 1, true, 5_000)));
        api.http.start();

        assertThat(api.send("GET", "/v1/catalog/nodes?" + query).header("X-Consul-Effective-Consistency"))
                .isEqualTo(effective);
    }

    @Test
    void selfReportsTheTelemetrySettingsThatNetdataReads() throws IOException {
        assertThat(get("/v1/agent/self").at("/DebugConfig/Telemetry"))
                .hasToString(
                        "{\"DisableHostname\":false,\"MetricsPrefix\":\"consul\",\"PrometheusOpts\":{\"Expiration\":\"0s\"}}");
        try (var configured =
                TestApi.start("{\"telemetry\": {\"prometheus_retention_time\": \"1m\", \"disable_hostname\": true}}")) {
            assertThat(configured.send("GET", "/v1/agent/self").text())
                    .contains("\"DisableHostname\":true", "\"Expiration\":\"1m0s\"");
        }
    }

    @Test
    void datacenterCoordinatesAreEmpty() throws IOException {
        assertThat(get("/v1/coordinate/datacenters")).hasToString("[]");
    }

    @Test
    void writingConfigEntryIsRejectedAsUnsupported() throws IOException {
        for (Wire.Response response : List.of(
                put("/v1/config", "{'Kind': 'service-defaults', 'Name': 'web'}"),
                api.send("DELETE", "/v1/config/service-defaults/web"))) {
            assertThat(response.status()).isEqualTo(400);
            assertThat(response.text()).startsWith("Config entries are not supported");
        }
    }

    @Test
    void staleRaftConfigurationIgnoresFormerServersAtSameAddress() throws IOException {
        Member self = api.members.self();
        api.members.others.add(Member.of("n2", self.addr(), self.port(), self.tags(), Member.FAILED));
        api.members.others.add(Member.of("n3", self.addr(), self.port(), self.tags(), Member.LEFT));

        assertThat(get("/v1/operator/raft/configuration?stale").findValuesAsString("Node"))
                .containsExactly("n1");
    }

    /** HashiCorp's {@code consul members -wan} sends {@code segment=_all}. */
    @Test
    void listsWanMembersOfAllSegmentsButNotOfOne() throws IOException {
        assertThat(api.send("GET", "/v1/agent/members?wan=1&segment=_all").text())
                .contains("n1.dc1");
        assertThat(api.send("GET", "/v1/agent/members?wan=1&segment=a").status())
                .isEqualTo(400);
    }

    @ParameterizedTest
    @NullSource
    @ValueSource(strings = {"-1", "invalid"})
    void serverWithoutWanPortIsListedWithPortZeroButFormsNoWanPool(String tag) throws IOException {
        api.members.keyringReport = new KeyringReport(1, new TreeMap<>(), new TreeMap<>(), new TreeMap<>());
        assertThat(get("/v1/agent/members?wan=1").findValuesAsString("Port")).containsExactly("8302");

        api.members.self().tags().compute("wan_join_port", (_, _) -> tag);

        assertThat(get("/v1/agent/members?wan=1").findValuesAsString("Port")).containsExactly("0");
        assertThat(get("/v1/operator/keyring").findValuesAsString("WAN")).containsExactly("false");
    }
}
