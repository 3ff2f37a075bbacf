package registry.it.catalog;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;
import registry.it.fixture.AgentProcess;
import registry.it.fixture.Launcher;
import registry.it.fixture.SharedAgentExtension;

/** Tests that an agent logs and persists the status changes of its checks. */
final class CheckHistoryIT {
    @Test
    void keepsCheckHistoryAfterCrash() throws Exception {
        try (AgentProcess agent = AgentProcess.agent().start()) {
            agent.put("/v1/agent/check/register", "{\"ID\":\"door\",\"Name\":\"door\",\"TTL\":\"24h\"}");
            agent.put("/v1/agent/check/pass/door?note=closed+again", "");
            agent.put("/v1/agent/check/fail/door?note=stands+open", "");
            agent.put("/v1/agent/check/warn/door?note=creaks", "");
            agent.kill();
            agent.restart();
            var response = agent.get("/v1/health/history?check=door");
            assertThat(response.status()).isEqualTo(200);
            assertThat(response.text())
                    .contains("closed again", "stands open", "creaks", "passing", "critical", "warning");
            Launcher.Result result = agent.cli("checks", "history", "door");
            assertThat(result.exit()).as(result.all()).isZero();
            assertThat(result.out()).contains("closed again", "stands open", "creaks");
        }
    }

    @Test
    @ExtendWith(SharedAgentExtension.class)
    void logsCriticalCheckAtWarnWithItsOutput(AgentProcess agent) throws Exception {
        agent.put("/v1/agent/check/register", "{\"Name\":\"logged\",\"TTL\":\"24h\"}");
        agent.put("/v1/agent/check/pass/logged", "");
        agent.put("/v1/agent/check/update/logged", """
                {"Status": "critical", "Output": "GET http://user:secret@api:80/health?key=secret\\nreturned 503"}
                """);

        await().until(() -> agent.log().contains("check is now critical: check=logged"));
        agent.put("/v1/agent/check/deregister/logged", "");
        assertThat(agent.log())
                .containsPattern("INFO.* check is now passing: check=logged")
                .containsPattern(
                        "WARN.* check is now critical: check=logged previous=passing output=\"GET http://api:80 returned 503\"");
    }
}
