package registry.it;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import java.nio.charset.StandardCharsets;
import java.time.Duration;
import org.junit.jupiter.api.Test;

/** Tests that an agent logs and persists the status changes of its checks. */
final class CheckHistoryIT {
    private static final Duration TIMEOUT = Duration.ofSeconds(60);

    @Test
    void keepsCheckHistoryAfterCrash() throws Exception {
        try (AgentProcess agent = AgentProcess.agent().start()) {
            put(
                    agent,
                    "/v1/agent/check/register",
                    "{\"ID\":\"door\",\"Name\":\"door\",\"TTL\":\"24h\"}");
            put(agent, "/v1/agent/check/pass/door?note=closed+again", "");
            put(agent, "/v1/agent/check/fail/door?note=stands+open", "");
            put(agent, "/v1/agent/check/warn/door?note=creaks", "");
            agent.kill();
            agent.restart();
            var response = agent.client().get("/v1/health/history?check=door", TIMEOUT);
            assertThat(response.status()).isEqualTo(200);
            assertThat(response.text())
                    .contains(
                            "closed again",
                            "stands open",
                            "creaks",
                            "passing",
                            "critical",
                            "warning");
            Launcher.Result result = agent.cli("checks", "history", "door");
            assertThat(result.exit()).as(result.all()).isZero();
            assertThat(result.out()).contains("closed again", "stands open", "creaks");
        }
    }

    @Test
    void logsCriticalCheckAtWarnWithItsOutput() throws Exception {
        try (AgentProcess agent = AgentProcess.agent().start()) {
            put(agent, "/v1/agent/check/register", "{\"Name\":\"api\",\"TTL\":\"24h\"}");
            put(agent, "/v1/agent/check/pass/api", "");
            put(
                    agent,
                    "/v1/agent/check/update/api",
                    """
                    {"Status": "critical", "Output": "GET http://user:secret@api:80/health?key=secret\\nreturned 503"}
                    """);

            await().until(() -> agent.log().contains("check is now critical"));
            assertThat(agent.log())
                    .containsPattern("INFO.* check is now passing: check=api")
                    .containsPattern(
                            "WARN.* check is now critical: check=api previous=passing output=\"GET http://api:80 returned 503\"");
        }
    }

    private static void put(AgentProcess agent, String path, String body) throws Exception {
        var response = agent.client().put(path, body.getBytes(StandardCharsets.UTF_8), TIMEOUT);
        assertThat(response.status()).as(response.text()).isEqualTo(200);
    }
}
