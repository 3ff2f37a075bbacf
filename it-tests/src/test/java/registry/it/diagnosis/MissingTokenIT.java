package registry.it.diagnosis;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import java.util.List;
import org.junit.jupiter.api.Test;
import registry.common.acl.Authorizer;
import registry.it.fixture.AgentPorts;
import registry.it.fixture.AgentProcess;
import registry.it.fixture.Launcher;
import tools.jackson.databind.JsonNode;

/**
 * Tests agents and services that lack a token. {@code registry status} and {@code registry why} must report a denial
 * until their advice is followed.
 */
final class MissingTokenIT {
    private static final String ROOT = "root";
    private static final String PASSING = "/v1/health/service/web?passing";

    @Test
    void reportsAgentWithoutTokenAndMaintenanceOfServiceWithDeletedToken() throws Exception {
        AgentPorts ports = AgentPorts.free();
        try (AgentProcess server = AgentProcess.agent()
                        .ports(ports)
                        .denyByDefault("initial_management", ROOT)
                        .start();
                AgentProcess client = AgentProcess.agent()
                        .with("node_name", "c1")
                        .with("server", false)
                        .without("bootstrap_expect")
                        .with("retry_join", List.of("127.0.0.1:" + ports.gossip()))
                        .denyByDefault("agent", "")
                        .token(ROOT)
                        .start()) {
            assertThat(awaitStatus(client, "Failed to register node c1")).contains("node:write", "acl.tokens.agent");
            grantNodeWrite(client);
            awaitNoRejection(client);

            String accessor = registerWithNewToken(client);
            assertThat(server.send("DELETE", "/v1/acl/token/" + accessor, "").isOk())
                    .isTrue();
            client.put("/v1/agent/service/maintenance/Blue?enable=true", "");
            assertThat(awaitStatus(client, "Failed to register service web on c1"))
                    .contains("register the service again");
            assertThat(server.getJson(PASSING)).isEmpty();
            for (String name : List.of("web", "c1")) {
                Launcher.Result why = client.cli("why", name, "-token=" + ROOT);
                assertThat(why.out())
                        .contains("web on c1", "register the service again")
                        .doesNotContain("is healthy");
                assertThat(why.exit()).isIn(1, 2);
            }

            registerWithNewToken(client);
            awaitNoRejection(client);
            assertThat(server.getJson(PASSING)).isEmpty();
            client.put("/v1/agent/service/maintenance/Blue?enable=false", "");
            await().until(() -> server.getJson(PASSING).size() == 1);
            await().until(() -> client.cli("why", "web", "-token=" + ROOT).exit() == 0);
        }
    }

    @Test
    void serviceWithoutTokenReachesCatalogIfAnonymousTokenMayWriteIt() throws Exception {
        try (AgentProcess agent =
                AgentProcess.agent().denyByDefault("initial_management", ROOT).start()) {
            agent.put("/v1/acl/token/" + Authorizer.ANONYMOUS, "{\"ServiceIdentities\": [{\"ServiceName\": \"web\"}]}");

            await().until(() -> agent.sendAs("", "PUT", "/v1/agent/service/register", "{\"Name\": \"web\"}")
                    .isOk());

            await().until(() -> agent.getJson(PASSING).size() == 1);
        }
    }

    private static void grantNodeWrite(AgentProcess agent) throws Exception {
        agent.put("/v1/acl/policy", """
                {"Name": "c1", "Rules": "node \\"c1\\" { policy = \\"write\\" }"}
                """);
        JsonNode token = agent.putJson("/v1/acl/token", "{\"Policies\": [{\"Name\": \"c1\"}]}");
        agent.put("/v1/agent/token/agent", "{\"Token\": " + token.path("SecretID") + "}");
    }

    /** Returns the token's accessor ID. */
    private static String registerWithNewToken(AgentProcess agent) throws Exception {
        JsonNode token = agent.putJson("/v1/acl/token", "{\"ServiceIdentities\": [{\"ServiceName\": \"web\"}]}");
        String secret = token.path("SecretID").asString();
        var response =
                agent.sendAs(secret, "PUT", "/v1/agent/service/register", "{\"ID\": \"Blue\", \"Name\": \"web\"}");
        assertThat(response.isOk()).isTrue();
        return token.path("AccessorID").asString();
    }

    private static String awaitStatus(AgentProcess agent, String problem) {
        await().until(() -> agent.get("/v1/health/summary").text().contains(problem));
        return await().until(() -> agent.cli("status", "-token=" + ROOT).out(), out -> out.contains(problem));
    }

    private static void awaitNoRejection(AgentProcess agent) {
        await().untilAsserted(() -> assertThat(agent.get("/v1/health/summary").text())
                .contains("\"Leader\":true")
                .doesNotContain("Failed to register"));
    }
}
