package registry.it.storage;

import static org.assertj.core.api.Assertions.assertThat;
import static registry.testsupport.Waits.WAIT_TIMEOUT;

import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.TreeSet;
import java.util.function.IntPredicate;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import registry.it.fixture.AgentProcess;
import registry.it.fixture.Soak;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.ObjectMapper;

/** Kills an agent under heavy registration load and verifies that every acknowledged write survives the restart. */
final class KillNineIT {
    private static final ObjectMapper JSON = new ObjectMapper();

    /** A check's status and the index of its last change. */
    private record CheckState(String status, long modifyIndex) {}

    @Test
    void keepsAcknowledgedWritesAfterKill() throws Exception {
        killRepeatedly(round -> round < 2);
    }

    @Tag("soak")
    @Test
    void keepsAcknowledgedWritesAfterManyKills() throws Exception {
        killRepeatedly(Soak.rounds());
    }

    private static void killRepeatedly(IntPredicate hasNextRound) throws Exception {
        long seed = Long.getLong("registry.seed", 1);
        var random = new Random(seed);
        long slowestRestartMillis = 0;
        try (AgentProcess agent = AgentProcess.agent()
                        .with("enable_script_checks", true)
                        .with("check_update_interval", "0s")
                        .start();
                var load = new RegistrationLoad(agent)) {
            Map<String, CheckState> checks = registerChecks(agent);
            int round = 0;
            for (; hasNextRound.test(round); round++) {
                load.start();
                load.awaitMore(500 + random.nextInt(125));
                agent.kill();
                load.stop();
                long startNanos = System.nanoTime();
                agent.restart();
                slowestRestartMillis = Math.max(slowestRestartMillis, (System.nanoTime() - startNanos) / 1_000_000);
                assertThat(checks(agent, checks.keySet()))
                        .as("checks after kill %d, seed %d\n%s", round, seed, agent.logTail())
                        .isEqualTo(checks);
                List<String> missing = load.missing();
                assertThat(missing)
                        .as("acknowledged writes lost by kill %d, seed %d\n%s", round, seed, agent.logTail())
                        .isEmpty();
            }
            System.out.printf(
                    "kill -9: %d kills, %d acknowledged, 0 lost, slowest restart %d ms, seed %d%n",
                    round, load.acknowledged(), slowestRestartMillis, seed);
        }
    }

    /**
     * Registers TTL, script and TCP checks, and waits until the script and TCP checks have reported their first
     * results. Returns the state of each check by check ID.
     */
    private static Map<String, CheckState> registerChecks(AgentProcess agent) throws Exception {
        register(agent, "{'Name':'kept','ID':'kept','Check':{'CheckID':'kept-ttl','TTL':'24h','Status':'passing'}}");
        register(agent, "{'Name':'warned','ID':'warned','Check':{'CheckID':'warned-ttl','TTL':'24h'}}");
        register(
                agent,
                "{'Name':'asked','ID':'asked','Check':{'CheckID':'asked-script','Args':['true'],'Interval':'1s'}}");
        register(
                agent,
                "{'Name':'dead','ID':'dead','Check':{'CheckID':'dead-tcp','TCP':'127.0.0.1:1','Interval':'1s'}}");
        assertThat(agent.send("PUT", "/v1/agent/check/warn/warned-ttl?note=careful", "")
                        .status())
                .isEqualTo(200);
        var ids = new TreeSet<>(List.of("kept-ttl", "warned-ttl", "asked-script", "dead-tcp"));
        org.awaitility.Awaitility.await().untilAsserted(() -> {
            Map<String, CheckState> now = checks(agent, ids);
            assertThat(now.get("asked-script").status()).isEqualTo("passing");
            assertThat(agent.get("/v1/health/node/n1").text()).contains("onnection refused");
        });
        return checks(agent, ids);
    }

    private static void register(AgentProcess agent, String definition) throws Exception {
        byte[] body = definition.replace('\'', '"').getBytes(StandardCharsets.UTF_8);
        var response = agent.client().put("/v1/agent/service/register", body, WAIT_TIMEOUT);
        assertThat(response.status()).as(response.text()).isEqualTo(200);
    }

    /**
     * Returns the catalog state of the checks, by check ID. The state includes the modify index, so that the test
     * notices a status that changed and then changed back.
     */
    private static Map<String, CheckState> checks(AgentProcess agent, Iterable<String> ids) throws Exception {
        var states = new LinkedHashMap<String, CheckState>();
        var all = new ArrayList<JsonNode>();
        JSON.readTree(agent.get("/v1/health/node/n1").text()).forEach(all::add);
        for (String id : ids) {
            for (JsonNode check : all) {
                if (check.path("CheckID").asString().equals(id)) {
                    states.put(
                            id,
                            new CheckState(
                                    check.path("Status").asString(),
                                    check.path("ModifyIndex").asLong()));
                }
            }
        }
        return states;
    }
}
