package registry.it.upgrade;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;
import static registry.testsupport.Waits.WAIT_TIMEOUT;

import java.io.IOException;
import java.io.InputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.FieldSource;
import registry.it.fixture.AgentPorts;
import registry.it.fixture.AgentProcess;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.ObjectMapper;
import tools.jackson.databind.node.ObjectNode;

/**
 * Tests that the current version opens data directories from earlier versions without losing data. Each fixture under
 * {@code data/} was created by killing a server and a client agent. The fixture contains the data directories of both
 * agents, and the API responses that were recorded before the agents were killed.
 *
 * <p>When the storage format changes, run {@code dev/test/keep-data.sh} to add a fixture. Never remove a fixture.
 */
final class EarlierDataIT {
    /** The fixtures. The log of 906e38edb ends with the session commands 9 and 7, which no server proposes. */
    static final List<String> VERSIONS = List.of("0.9.0", "906e38edb");

    private static final String TOKEN = "33333333-3333-3333-3333-333333333333";
    private static final String READ_ONLY_POLICY = "00000000-0000-0000-0000-000000000002";
    private static final ObjectMapper JSON = new ObjectMapper();

    /**
     * The API paths whose responses the test compares. Each path maps to the field that identifies an element of the
     * response array, or to an empty string if the response is not an array.
     */
    private static final Map<String, String> READS = new TreeMap<>(Map.ofEntries(
            Map.entry("catalog/nodes", "Node"),
            Map.entry("catalog/services", ""),
            Map.entry("catalog/service/web", "ServiceID"),
            Map.entry("catalog/service/printer", "ServiceID"),
            Map.entry("health/node/external", "CheckID"),
            Map.entry("kv/?recurse", "Key"),
            Map.entry("session/list", "ID"),
            Map.entry("query", "ID"),
            Map.entry("operator/autopilot/configuration", ""),
            Map.entry("acl/policies", "ID"),
            Map.entry("acl/roles", "ID"),
            Map.entry("acl/tokens", "AccessorID")));

    @TempDir
    private Path dir;

    private Path unpack(String version, String name) throws Exception {
        Path archive = dir.resolve(name + ".tar.gz");
        try (InputStream in = resource("data/" + version + "/" + name + ".tar.gz")) {
            Files.copy(in, archive);
        }
        Process tar = new ProcessBuilder("tar", "xzf", archive.toString(), "-C", dir.toString())
                .inheritIO()
                .start();
        assertThat(tar.waitFor()).isZero();
        return dir.resolve(name);
    }

    private static InputStream resource(String path) {
        InputStream in = EarlierDataIT.class.getClassLoader().getResourceAsStream(path);
        assertThat(in).as(path).isNotNull();
        return in;
    }

    private static JsonNode recordedResponse(String version, String file) throws IOException {
        try (InputStream in = resource("data/" + version + "/answers/" + file + ".json")) {
            return JSON.readTree(in);
        }
    }

    private static JsonNode currentResponse(AgentProcess agent, String path) throws Exception {
        return JSON.readTree(agent.get("/v1/" + path).body());
    }

    /**
     * Asserts that every field of the recorded response, except {@code Since}, is unchanged. New fields are allowed.
     */
    private static void assertPreserved(String path, JsonNode recorded, JsonNode current, String key) {
        if (recorded instanceof ObjectNode object) {
            for (var field : object.properties()) {
                if (field.getKey().equals("Since")) {
                    // Do not compare this field. It is missing from a restarted agent's responses
                    // until the agent has synced with the catalog.
                    continue;
                }
                String fieldPath = path + "." + field.getKey();
                assertThat(current.has(field.getKey())).as(fieldPath).isTrue();
                assertPreserved(fieldPath, field.getValue(), current.get(field.getKey()), "");
            }
        } else if (recorded.isArray() && !key.isEmpty()) {
            for (JsonNode row : recorded) {
                String id = row.get(key).asString();
                JsonNode match = null;
                for (JsonNode candidate : current) {
                    match = candidate.get(key).asString().equals(id) ? candidate : match;
                }
                assertThat(match).as("%s contains %s", path, id).isNotNull();
                assertPreserved(path + "/" + id, row, match, "");
            }
            assertThat(current).as(path).hasSize(recorded.size());
        } else {
            assertThat(current).as(path).isEqualTo(recorded);
        }
    }

    @ParameterizedTest
    @FieldSource("VERSIONS")
    void serverKeepsItsState(String version) throws Exception {
        Path data = unpack(version, "server");
        try (AgentProcess agent = AgentProcess.agent()
                .with("node_name", "old-server")
                .with("node_id", "11111111-1111-1111-1111-111111111111")
                .admitOtherHosts()
                .with("acl", Map.of("enabled", true, "default_policy", "allow", "tokens", Map.of("default", TOKEN)))
                .dataDir(data)
                .start()) {
            await().untilAsserted(() -> assertThat(agent.getJson("/v1/acl/policy/" + READ_ONLY_POLICY)
                            .path("Rules")
                            .asString())
                    .contains("operator")
                    .doesNotContain("keyring"));
            for (var read : READS.entrySet()) {
                JsonNode recorded = recordedResponse(version, read.getKey().replaceAll("[/?]", "_"));
                for (JsonNode row : recorded) {
                    if (row.path("ID").asString().equals(READ_ONLY_POLICY)) {
                        // The leader updates the rules of this built-in policy.
                        ((ObjectNode) row).remove(List.of("Hash", "ModifyIndex"));
                    }
                }
                assertPreserved(read.getKey(), recorded, currentResponse(agent, read.getKey()), read.getValue());
            }
            assertThat(agent.client()
                            .put("/v1/kv/after", new byte[1], WAIT_TIMEOUT)
                            .text())
                    .isEqualTo("true");
        }
    }

    @ParameterizedTest
    @FieldSource("VERSIONS")
    void clientAgentKeepsItsServicesAndChecks(String version) throws Exception {
        Path data = unpack(version, "client");
        AgentPorts ports = AgentPorts.free();
        var fileCheck = Map.of("id", "cachettl", "ttl", "876000h");
        try (AgentProcess client = AgentProcess.agent()
                .with("node_name", "old-client")
                .with("node_id", "22222222-2222-2222-2222-222222222222")
                .with("server", false)
                .without("bootstrap_expect")
                .with("retry_join", List.of("127.0.0.1:" + ports.gossip()))
                .with("service", Map.of("name", "cache", "check", fileCheck))
                .dataDir(data)
                .prepare()) {
            client.spawn();
            await().until(() -> client.log().contains("agent started"));
            assertPreserved(
                    "services",
                    recordedResponse(version, "client_services"),
                    currentResponse(client, "agent/services"),
                    "");
            assertPreserved(
                    "checks", recordedResponse(version, "client_checks"), currentResponse(client, "agent/checks"), "");
            try (AgentProcess server = AgentProcess.agent().ports(ports).start()) {
                await().until(() ->
                        currentResponse(server, "health/service/db").toString().contains("moving"));
            }
        }
    }
}
