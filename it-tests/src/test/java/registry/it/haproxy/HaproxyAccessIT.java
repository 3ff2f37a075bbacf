package registry.it.haproxy;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.api.parallel.ResourceLock;
import registry.api.json.Json;
import registry.common.client.RegistryClient;
import registry.it.AgentProcess;

/**
 * Verifies that {@code registry-haproxy} keeps the last known instances when its ACL token loses
 * read permission.
 */
@ResourceLock("load")
final class HaproxyAccessIT {
    private static final String ROOT = "root";
    private static final String READER = "aaaaaaaa-1111-2222-3333-444444444444";
    private static final String SERVICES = "service_prefix \"\" { policy = \"read\" }";
    private static final String NODES = "node_prefix \"\" { policy = \"read\" }";

    @TempDir private Path folder;

    @Test
    void aTokenThatLosesItsRights() throws Exception {
        AgentProcess agent = AgentProcess.agent().denyByDefault("initial_management", ROOT).start();
        allow(agent, SERVICES + NODES);
        call(
                agent,
                "/v1/acl/token",
                Map.of("SecretID", READER, "Policies", List.of(Map.of("Name", "reader"))));
        try (Site site =
                        Site.start(
                                folder,
                                List.of(agent),
                                Site.BACKENDS,
                                Duration.ofSeconds(4),
                                READER);
                var load = new OpenLoop(site.front(), 100)) {
            for (String left : List.of(SERVICES, "")) {
                allow(agent, left);
                Site.await(() -> site.report().contains("token lacks read permission"));
                // A deregistered instance keeps receiving traffic for two seconds, so run the load
                // for longer than that.
                load.runFor(Duration.ofMillis(2500));
                allow(agent, SERVICES + NODES);
                Site.await(() -> !site.report().contains("token lacks read permission"));
            }
            assertThat(load.stop().failures()).as(site.logs()).isEmpty();
        }
    }

    private static void allow(AgentProcess agent, String rules) throws Exception {
        String found = agent.client().get("/v1/acl/policies", Duration.ofSeconds(10)).text();
        String id =
                Json.tree(found.getBytes(UTF_8))
                        .valueStream()
                        .filter(policy -> policy.path("Name").asText().equals("reader"))
                        .map(policy -> "/" + policy.path("ID").asText())
                        .findFirst()
                        .orElse("");
        call(agent, "/v1/acl/policy" + id, Map.of("Name", "reader", "Rules", rules));
    }

    private static void call(AgentProcess agent, String path, Map<String, ?> body)
            throws IOException, InterruptedException {
        RegistryClient.Response answer =
                agent.client().put(path, Json.write(body), Duration.ofSeconds(10));
        assertThat(answer.status()).as(answer.text()).isEqualTo(200);
    }
}
