package registry.it.security;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Base64;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import registry.api.json.Json;
import registry.common.client.RegistryClient;
import registry.it.fixture.AgentProcess;
import registry.it.fixture.Certificates;
import registry.it.fixture.OpenApi;
import registry.it.fixture.OpenApi.Operation;
import registry.testsupport.Waits;
import tools.jackson.databind.JsonNode;

/**
 * Tests "What a read-only token reveals" in docs/concepts/security.md. The test gives an agent every kind of
 * credential, makes its checks, watches and uploads fail, and searches the response of every read in the OpenAPI
 * document, and the log.
 */
final class ReadOnlyTokenIT {
    /** The text that all planted tokens, passwords, headers and arguments contain. */
    private static final String MARKER = "5ec2e7ed";

    private static final String ROOT = MARKER + "-0000-4000-8000-000000000001";
    private static final String TOKEN = MARKER + "-0000-4000-8000-000000000002";
    private static final String GOSSIP_KEY = MARKER + "AAAAAAAAAAAAAA==";
    private static final String SECOND_GOSSIP_KEY = MARKER + "BBBBBBBBBBBBBA==";
    private static final String ACCESSOR = "aaaaaaaa-0000-4000-8000-000000000000";

    private static final String CONFIG = """
            {"acl": {"enabled": true, "default_policy": "deny", "enable_token_persistence": true,
                     "tokens": {"initial_management": "$ROOT", "agent": "$ROOT", "dns": "$MARKER-dns",
                                "config_file_service_registration": "$ROOT",
                                "agent_recovery": "$MARKER-recovery", "replication": "$MARKER-replication"}},
             "log_level": "trace", "enable_debug": true, "enable_script_checks": true,
             "telemetry": {"prometheus_retention_time": "1m"},
             "retry_join": ["provider=azure secret_access_key=$MARKER", "exec=ls --key=$MARKER", "exec=echo $MARKER",
               "provider=aws endpoint=http://127.0.0.1:1 region=r tag_key=a access_key_id=$MARKER secret_access_key=$MARKER session_token=$MARKER"],
             "services": [{"name": "web", "token": "$ROOT", "checks": $CHECKS},
                          {"name": "denied", "token": "$MARKER-unknown"}],
             "watches": [
               {"type": "nodes", "token": "$ROOT", "args": ["false", "$MARKER"]},
               {"type": "nodes", "token": "$ROOT", "args": ["absent --key $MARKER"]},
               {"type": "nodes", "token": "$ROOT", "handler": "false $MARKER"},
               {"type": "nodes", "token": "$ROOT", "handler_type": "http",
                "http_handler_config": {"path": "http://127.0.0.1:1/$MARKER%"}},
               {"type": "nodes", "token": "$ROOT", "handler_type": "http",
                "http_handler_config": {"path": "http://u:$MARKER@127.0.0.1:1/$MARKER?key=$MARKER",
                                        "header": {"Authorization": ["$MARKER"]}}},
               {"type": "services", "token": "$MARKER-unknown", "args": ["true"]},
               {"type": "health", "token": "$ROOT", "risk_delay": "0s", "args": ["false", "$MARKER"]}],
             "snapshot_agent": {"command": "false --password $MARKER", "snapshot": {"interval": "1s"}}}
            """;

    private static final int FAILING_HANDLERS = 5;

    private static final String CHECKS = """
            [{"http": "http://u:$MARKER@127.0.0.1:1/", "interval": "1s", "status": "passing",
              "method": "POST", "body": "$MARKER", "header": {"Authorization": ["$MARKER"]}},
             {"http": "htp://u:$MARKER@127.0.0.1/", "interval": "1s"},
             {"http": "http://u:$MARKER@127.0.0.1/%", "interval": "1s"},
             {"args": ["sh", "-c", "echo failed; exit 2", "$MARKER"], "interval": "1s"},
             {"args": ["absent", "$MARKER"], "interval": "1s"},
             {"alias_node": "other", "token": "$MARKER-unknown"}]
            """;

    /** The writes that store credentials, each with its method, path and body. */
    private static final String WRITES = """
            PUT | /v1/acl/token | {"AccessorID": "$ACCESSOR", "SecretID": "$TOKEN", "ServiceIdentities": [{"ServiceName": "api"}]}
            PUT | /v1/agent/service/register?token=$TOKEN | {"Name": "api", "Checks": $CHECKS}
            PUT | /v1/agent/token/replication | {"Token": "$MARKER-changed"}
            POST | /v1/operator/keyring | {"Key": "$SECOND_KEY"}
            POST | /v1/query | {"Name": "web", "Token": "$TOKEN", "Service": {"Service": "web"}}
            PUT | /v1/acl/auth-method | {"Name": "web", "Type": "jwt", "Config": {"JWKSURL": "http://u:$MARKER@127.0.0.1:1/"}}
            PUT | /v1/kv/web | public
            """;

    private static String expand(String template) {
        return template.replace("$CHECKS", CHECKS)
                .replace("$ROOT", ROOT)
                .replace("$TOKEN", TOKEN)
                .replace("$ACCESSOR", ACCESSOR)
                .replace("$SECOND_KEY", SECOND_GOSSIP_KEY)
                .replace("$MARKER", MARKER);
    }

    @Test
    void responsesAndLogContainNoCredential(@TempDir Path directory) throws Exception {
        Certificates certificates = Certificates.in(directory);
        AgentProcess.Builder setup = AgentProcess.agent()
                .token(ROOT)
                .with("encrypt", GOSSIP_KEY)
                .with("ca_file", certificates.ca().toString())
                .with("cert_file", certificates.agent().toString())
                .with("key_file", certificates.agentKey().toString());
        Json.mapper()
                .readTree(expand(CONFIG))
                .properties()
                .forEach(setting -> setup.with(setting.getKey(), setting.getValue()));
        try (AgentProcess agent = setup.start()) {
            for (String line : WRITES.lines().toList()) {
                String[] parts = expand(line).split(" \\| ", 3);
                var response = agent.send(parts[0], parts[1], parts[2]);
                assertThat(response.status())
                        .as("%s: %s", line, response.text())
                        .isEqualTo(200);
            }
            awaitFailures(agent);

            Map<String, String> visible = readEverything(agent);
            assertThat(visible.get("/v1/acl/tokens")).contains(ACCESSOR);
            assertThat(visible.get("/v1/health/checks/api")).contains("connection refused");
            assertThat(visible.get("/v1/query/web/explain")).contains("hidden");
            visible.put("the log", agent.log());

            List<String> secrets = List.of(
                    MARKER,
                    Base64.getEncoder().encodeToString(("u:" + MARKER).getBytes(StandardCharsets.UTF_8)),
                    Files.readAllLines(certificates.agentKey()).get(2),
                    Files.readString(agent.dataDir().resolve("acl-node-secret")).strip());
            var leaks = new ArrayList<String>();
            visible.forEach((source, text) -> text.lines()
                    .filter(line -> secrets.stream().anyMatch(line::contains))
                    .forEach(line -> leaks.add(source + ": " + line)));
            assertThat(leaks).isEmpty();
        }
    }

    private static void awaitFailures(AgentProcess agent) {
        await().untilAsserted(() -> {
            String log = agent.log();
            assertThat(log.lines().filter(line -> line.contains("Failed to run watch handler")))
                    .hasSizeGreaterThanOrEqualTo(FAILING_HANDLERS);
            assertThat(log)
                    .contains(
                            "entry=\"exec=ls\" error",
                            "entry=\"exec=echo\" error",
                            "tag_key=a\" error",
                            "failed to save snapshot",
                            "Watch errored: type=services",
                            "failed to fetch JWKS");
            assertThat(agent.get("/v1/health/summary").text())
                    .contains("Failed to register service denied", "notifications are not delivered");
            for (String service : List.of("web", "api")) {
                assertThat(agent.getJson("/v1/health/checks/" + service).findValuesAsString("Output"))
                        .hasSize(6)
                        .doesNotContain("");
            }
        });
    }

    /** Returns the headers and the body of each response by its request target. */
    private static Map<String, String> readEverything(AgentProcess agent) throws Exception {
        String reader = agent.putJson("/v1/acl/token", "{\"Policies\": [{\"Name\": \"builtin/global-read-only\"}]}")
                .path("SecretID")
                .asString();
        var names = new ArrayList<>(List.of("web", "api", "any"));
        names.add(agent.getJson("/v1/agent/self").at("/Config/NodeName").asString());
        names.addAll(agent.getJson("/v1/acl/tokens").findValuesAsString("AccessorID"));
        names.addAll(agent.getJson("/v1/query").findValuesAsString("ID"));
        var targets = new ArrayList<>(List.of("/ui/", "/v1/agent/metrics?format=prometheus"));
        names.forEach(name -> targets.add("/v1/acl/token/" + name + "?expanded"));
        for (Operation operation : OpenApi.read(Path.of("..")).operations()) {
            // The monitor streams the log, which the test reads directly.
            if (operation.method().equals("GET") && !operation.path().endsWith("/monitor")) {
                for (String query : queries(operation)) {
                    names.forEach(name -> targets.add(operation.path().replaceAll("\\{\\w+}", name) + query));
                }
            }
        }
        var responses = new TreeMap<String, String>();
        try (var client = new RegistryClient(agent.client().agent(), reader)) {
            for (String target : targets.stream().distinct().toList()) {
                var response = client.get(target, Waits.WAIT_TIMEOUT);
                responses.put(target, response.headers() + "\n" + response.text());
            }
        }
        assertThat(agent.log()).doesNotContain(reader);
        return responses;
    }

    /** Returns an empty query string, and one for each flag of the operation. */
    private static List<String> queries(Operation operation) {
        Stream<String> flags = operation.parameters().stream()
                .filter(ReadOnlyTokenIT::isFlag)
                .map(parameter -> "?" + parameter.path("name").asString() + "=true");
        return Stream.concat(Stream.of(""), flags).toList();
    }

    private static boolean isFlag(JsonNode parameter) {
        return parameter.path("allowEmptyValue").asBoolean()
                && !parameter.path("name").asString().matches("stale|consistent|cached|pretty");
    }
}
