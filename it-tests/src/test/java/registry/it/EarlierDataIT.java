package registry.it;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import com.fasterxml.jackson.databind.node.ObjectNode;
import java.io.IOException;
import java.io.InputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/**
 * Tests that data directories written by earlier versions can be opened without data loss. Each
 * directory under {@code data/} contains the data directories of a killed server and client agent,
 * and their API responses from before the kill. Run {@code dev/keep-data.sh} to add one when the
 * storage format changes, and never remove one.
 */
final class EarlierDataIT {
    private static final Duration PATIENCE = Duration.ofSeconds(60);
    private static final String TOKEN = "33333333-3333-3333-3333-333333333333";
    private static final ObjectMapper JSON = new ObjectMapper();

    /**
     * The API paths to read from the server, each with the field that identifies an element of its
     * response.
     */
    private static final Map<String, String> READS =
            new TreeMap<>(
                    Map.ofEntries(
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

    @TempDir private Path dir;

    private Path unpack(String version, String what) throws Exception {
        Path archive = dir.resolve(what + ".tar.gz");
        try (InputStream in = resource("data/" + version + "/" + what + ".tar.gz")) {
            Files.copy(in, archive);
        }
        Process tar =
                new ProcessBuilder("tar", "xzf", archive.toString(), "-C", dir.toString())
                        .inheritIO()
                        .start();
        assertThat(tar.waitFor()).isZero();
        return dir.resolve(what);
    }

    private static InputStream resource(String path) {
        InputStream in = EarlierDataIT.class.getClassLoader().getResourceAsStream(path);
        assertThat(in).as(path).isNotNull();
        return in;
    }

    private static JsonNode then(String version, String file) throws IOException {
        try (InputStream in = resource("data/" + version + "/answers/" + file + ".json")) {
            return JSON.readTree(in);
        }
    }

    private static JsonNode now(AgentProcess agent, String path) throws Exception {
        return JSON.readTree(agent.client().get("/v1/" + path, PATIENCE).body());
    }

    /** Asserts that every field of the recorded response is unchanged. New fields are allowed. */
    private static void assertHolds(String where, JsonNode then, JsonNode now, String key) {
        if (then instanceof ObjectNode object) {
            for (var member : object.properties()) {
                if (member.getKey().equals("Since")) {
                    continue; // An agent learns this field from the catalog only after startup.
                }
                String at = where + "." + member.getKey();
                assertThat(now.has(member.getKey())).as(at).isTrue();
                assertHolds(at, member.getValue(), now.get(member.getKey()), "");
            }
        } else if (then.isArray() && !key.isEmpty()) {
            for (JsonNode row : then) {
                String id = row.get(key).asText();
                JsonNode same = null;
                for (JsonNode candidate : now) {
                    same = candidate.get(key).asText().equals(id) ? candidate : same;
                }
                assertThat(same).as("%s contains %s", where, id).isNotNull();
                assertHolds(where + "/" + id, row, same, "");
            }
            assertThat(now).as(where).hasSize(then.size());
        } else {
            assertThat(now).as(where).isEqualTo(then);
        }
    }

    @ParameterizedTest
    @CsvSource("0.9.0, old-server, 11111111-1111-1111-1111-111111111111")
    void serverKeepsItsState(String version, String name, String id) throws Exception {
        Path data = unpack(version, "server");
        try (AgentProcess agent =
                AgentProcess.agent()
                        .with("node_name", name)
                        .with("node_id", id)
                        .with("acl", Map.of("enabled", true, "tokens", Map.of("default", TOKEN)))
                        .dataDir(data)
                        .start()) {
            for (var read : READS.entrySet()) {
                String file = read.getKey().replaceAll("[/?]", "_");
                assertHolds(
                        read.getKey(),
                        then(version, file),
                        now(agent, read.getKey()),
                        read.getValue());
            }
            assertThat(agent.client().put("/v1/kv/after", new byte[1], PATIENCE).text())
                    .isEqualTo("true");
        }
    }

    @Test
    void clientAgentKeepsItsServicesAndChecks() throws Exception {
        Path data = unpack("0.9.0", "client");
        int[] ports = Ports.free(5);
        try (AgentProcess server = AgentProcess.agent().ports(ports).start();
                AgentProcess client =
                        AgentProcess.agent()
                                .with("node_name", "old-client")
                                .with("node_id", "22222222-2222-2222-2222-222222222222")
                                .with("server", false)
                                .without("bootstrap_expect")
                                .with("retry_join", List.of("127.0.0.1:" + ports[2]))
                                .dataDir(data)
                                .start()) {
            assertHolds(
                    "services",
                    then("0.9.0", "client_services"),
                    now(client, "agent/services"),
                    "");
            assertHolds("checks", then("0.9.0", "client_checks"), now(client, "agent/checks"), "");
            await().atMost(PATIENCE)
                    .until(() -> now(server, "health/service/db").toString().contains("moving"));
        }
    }
}
