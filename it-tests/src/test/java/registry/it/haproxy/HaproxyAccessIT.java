package registry.it.haproxy;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.api.parallel.ResourceLock;
import registry.api.json.Json;
import registry.it.fixture.AgentProcess;
import registry.testsupport.RequiresPrograms;

/** Verifies that {@code registry-haproxy} keeps routing when its ACL token lacks a permission. */
@ResourceLock("load")
@RequiresPrograms("haproxy")
final class HaproxyAccessIT {
    private static final String MANAGEMENT_TOKEN = "root";
    private static final String READER_TOKEN = "aaaaaaaa-1111-2222-3333-444444444444";
    private static final String ACCESSOR_ID = "bbbbbbbb-1111-2222-3333-444444444444";
    private static final String NODE = "LB1.example.org";
    private static final String SERVICE_READ_RULE = "service_prefix \"\" { policy = \"read\" }";
    private static final String NODE_READ_RULE = "node_prefix \"\" { policy = \"read\" }";

    @TempDir
    private Path tempDir;

    @Test
    void keepsServingWhenTokenLacksPermissions() throws Exception {
        AgentProcess agent = AgentProcess.agent()
                .with("node_name", NODE)
                .denyByDefault("initial_management", MANAGEMENT_TOKEN)
                .start();
        setPolicyRules(agent, SERVICE_READ_RULE + NODE_READ_RULE);
        agent.put(
                "/v1/acl/token",
                Json.write(Map.of(
                        "AccessorID",
                        ACCESSOR_ID,
                        "SecretID",
                        READER_TOKEN,
                        "Policies",
                        List.of(Map.of("Name", "reader")))));
        try (HaproxyEnvironment site = HaproxyEnvironment.start(
                        tempDir, List.of(agent), HaproxyEnvironment.BACKENDS, Duration.ofSeconds(4), READER_TOKEN);
                var load = new LoadGenerator(site.frontendPort(), 100)) {
            for (String remainingRules : List.of(SERVICE_READ_RULE, "")) {
                setPolicyRules(agent, remainingRules);
                HaproxyEnvironment.await(() -> site.report().contains("token lacks read permission"));
                // When all instances disappear, registry-haproxy keeps serving them for a grace period of two seconds.
                // Run the load for longer than that, so that the grace period cannot hide a failure.
                load.runFor(Duration.ofMillis(2500));
                setPolicyRules(agent, SERVICE_READ_RULE + NODE_READ_RULE);
                HaproxyEnvironment.await(() -> !site.report().contains("token lacks read permission"));
            }

            // The log says which node the token needs, and adding it is enough.
            assertThat(site.controllerLog())
                    .contains(
                            "'%s' lacks permission 'session:write' on \"%s\"".formatted(ACCESSOR_ID, NODE),
                            "set token in the configuration file",
                            "-append-templated-policy=builtin/registry-haproxy -var=name:NODE");
            var denied = await().until(site::status, status -> status.exit() == 0);
            assertThat(denied.out())
                    .contains("maint -haproxy", "lacks permission 'session:write'")
                    .doesNotContain(READER_TOKEN);
            var template =
                    Map.of("TemplateName", "builtin/registry-haproxy", "TemplateVariables", Map.of("Name", NODE));
            agent.put("/v1/acl/token/" + ACCESSOR_ID, Json.write(Map.of("TemplatedPolicies", List.of(template))));
            String reports = "/v1/kv/registry-haproxy/" + NODE + "/?keys";
            await().until(() ->
                    agent.client().get(reports, Duration.ofSeconds(10)).isOk());
            await().until(() -> !site.status().out().contains("maint -haproxy"));
            assertThat(load.stop().failures()).as(site.logs()).isEmpty();
            assertThat(site.controllerLog()).isNotEmpty().doesNotContain(READER_TOKEN);
        }
    }

    private static void setPolicyRules(AgentProcess agent, String rules) throws Exception {
        String policies =
                agent.client().get("/v1/acl/policies", Duration.ofSeconds(10)).text();
        String id = Json.tree(policies.getBytes(UTF_8))
                .valueStream()
                .filter(policy -> policy.path("Name").asString().equals("reader"))
                .map(policy -> "/" + policy.path("ID").asString())
                .findFirst()
                .orElse("");
        agent.put("/v1/acl/policy" + id, Json.write(Map.of("Name", "reader", "Rules", rules)));
    }
}
