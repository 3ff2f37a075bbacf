package registry.it.security;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import org.junit.jupiter.api.Test;
import registry.it.fixture.AgentProcess;
import tools.jackson.databind.JsonNode;

/** Tests that an agent applies ACLs to the alias checks that it restores at startup. */
final class AliasPermissionsIT {
    @Test
    void restoredAliasKeepsItsStatusAndShowsOnlyPermittedOutput() throws Exception {
        try (AgentProcess agent =
                AgentProcess.agent().denyByDefault("initial_management", "root").start()) {
            agent.put("/v1/agent/service/register", "{\"Name\": \"db\", \"Check\": {\"TTL\": \"1h\"}}");
            agent.put("/v1/agent/check/warn/service:db?note=password", "");
            agent.put("/v1/acl/policy", """
                    {"Name": "web", "Rules": "service \\"web\\" { policy = \\"write\\" }"}
                    """);
            JsonNode token = agent.putJson("/v1/acl/token", "{\"Policies\": [{\"Name\": \"web\"}]}");
            registerAlias(agent, "web", token.path("SecretID").asString());
            registerAlias(agent, "admin", "root");

            agent.kill();
            agent.restart();

            JsonNode checks = await().until(
                            () -> agent.getJson("/v1/agent/checks"),
                            all -> all.at("/service:admin/Output").asString().endsWith("password"));
            assertThat(checks.findValuesAsString("Status")).containsOnly("warning");
            assertThat(checks.at("/service:web/Output").asString())
                    .contains("no permission")
                    .doesNotContain("password");
            assertThat(agent.log()).doesNotContain("check is now critical");
        }
    }

    private static void registerAlias(AgentProcess agent, String service, String token) throws Exception {
        String body = "{\"Name\": \"%s\", \"Check\": {\"AliasService\": \"db\"}}".formatted(service);
        assertThat(agent.sendAs(token, "PUT", "/v1/agent/service/register", body)
                        .isOk())
                .isTrue();
    }
}
