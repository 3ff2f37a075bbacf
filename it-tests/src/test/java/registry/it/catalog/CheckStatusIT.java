package registry.it.catalog;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;
import static registry.testsupport.Waits.WAIT_TIMEOUT;

import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.FieldSource;
import registry.common.client.RegistryClient.Response;
import registry.it.fixture.AgentPorts;
import registry.it.fixture.AgentProcess;
import registry.it.fixture.Browser;
import registry.it.fixture.Dns;
import registry.it.fixture.Launcher;
import registry.testsupport.RequiresPrograms;
import tools.jackson.databind.JsonNode;

/** Tests how each reader of the catalog treats the status of a check, including statuses that are unknown. */
final class CheckStatusIT {
    private static final List<Row> ROWS = List.of(
            new Row(1, "passing", "passing", /* isUsedByHaproxy= */ true),
            new Row(2, "warning", "warning", /* isUsedByHaproxy= */ true),
            new Row(3, "critical", "critical", /* isUsedByHaproxy= */ false),
            new Row(4, "unknown", "warning", /* isUsedByHaproxy= */ false),
            new Row(5, "CRITICAL", "warning", /* isUsedByHaproxy= */ false),
            new Row(6, "Passing", "warning", /* isUsedByHaproxy= */ false),
            new Row(7, "maintenance", "warning", /* isUsedByHaproxy= */ false));

    /** An external node with one service. The service has a passing check and a check with {@code status}. */
    record Row(int number, String status, String countsAs, boolean isUsedByHaproxy) {
        /** Returns the name of both the node and the service. */
        String name() {
            return "db" + number;
        }

        String address() {
            return "127.0.1." + number;
        }

        /** Returns the number of instances that a lookup finds. */
        int instances(boolean onlyPassing) {
            return countsAs.equals("passing") || (countsAs.equals("warning") && !onlyPassing) ? 1 : 0;
        }
    }

    private static AgentProcess agent;
    private static int dnsPort;

    @BeforeAll
    static void start() throws Exception {
        AgentPorts ports = AgentPorts.free();
        dnsPort = ports.dns();
        agent = AgentProcess.agent()
                .ports(ports)
                .with("ui_config", Map.of("enabled", true))
                .start();
        for (Row row : ROWS) {
            agent.put("/v1/catalog/register", """
                    {"Node": "%1$s", "Address": "%2$s", "Service": {"Service": "%1$s", "Port": 5432}, "Checks": [
                      {"Name": "monitor", "ServiceID": "%1$s", "Status": "%3$s", "Output": "result"},
                      {"Name": "ping", "ServiceID": "%1$s", "Status": "passing"}]}
                    """.formatted(row.name(), row.address(), row.status()));
        }
    }

    @AfterAll
    static void stop() {
        if (agent != null) {
            agent.close();
        }
    }

    @ParameterizedTest
    @FieldSource("ROWS")
    void healthEndpointReturnsStatusUnchanged(Row row) throws Exception {
        String path = "/v1/health/service/" + row.name();

        assertThat(agent.getJson(path).at("/0/Checks/0/Status").asString()).isEqualTo(row.status());
        assertThat(agent.getJson(path + "?passing")).hasSize(row.instances(/* onlyPassing= */ true));
    }

    @Test
    void aliasHasCountedStatusBeforeAndAfterRestart() throws Exception {
        for (Row row : ROWS) {
            agent.put("/v1/agent/check/register", """
                    {"Name": "%1$s", "AliasNode": "%1$s", "AliasService": "%1$s"}
                    """.formatted(row.name()));
        }
        awaitAliases();

        agent.signal("TERM");
        agent.awaitExit(WAIT_TIMEOUT);
        agent.restart();

        awaitAliases();
    }

    private static void awaitAliases() {
        ROWS.forEach(row -> assertThat(firstResult(row.name())).as("%s", row).isEqualTo(row.countsAs()));
    }

    @ParameterizedTest
    @FieldSource("ROWS")
    void statusDoesNotHideCriticalCheckFromAlias(Row row) throws Exception {
        String node = "failed" + row.number();
        agent.put("/v1/catalog/register", """
                {"Node": "%s", "Address": "127.0.2.1",
                 "Checks": [{"Name": "a", "Status": "%s"}, {"Name": "b", "Status": "critical"}]}
                """.formatted(node, row.status()));

        agent.put("/v1/agent/check/register", "{\"Name\": \"%1$s\", \"AliasNode\": \"%1$s\"}".formatted(node));

        assertThat(firstResult(node)).isEqualTo("critical");
    }

    /** Waits until an alias check has read its target, and returns its status. */
    private static String firstResult(String checkId) {
        JsonNode check = await().until(
                        () -> agent.getJson("/v1/agent/checks").path(checkId),
                        each -> each.path("Output").asString().matches("(Aliased check|All checks) .*"));
        return check.path("Status").asString();
    }

    @Test
    void dnsUsesCountedStatus() throws Exception {
        for (boolean onlyPassing : List.of(true, false)) {
            agent.reconfigure("dns_config", Map.of("only_passing", onlyPassing));
            agent.put("/v1/agent/reload", "");

            for (Row row : ROWS) {
                assertThat(Dns.addresses(dnsPort, row.name() + ".service.consul"))
                        .as("%s, only_passing=%s", row, onlyPassing)
                        .hasSize(row.instances(onlyPassing));
            }
        }
    }

    @ParameterizedTest
    @FieldSource("ROWS")
    void preparedQueryUsesCountedStatus(Row row) throws Exception {
        for (boolean onlyPassing : List.of(true, false)) {
            String name = row.name() + "-" + onlyPassing;
            Response created = agent.send("POST", "/v1/query", """
                    {"Name": "%s", "Service": {"Service": "%s", "OnlyPassing": %s}}
                    """.formatted(name, row.name(), onlyPassing));
            assertThat(created.status()).as(created.text()).isEqualTo(200);

            assertThat(agent.getJson("/v1/query/" + name + "/execute").path("Nodes"))
                    .as("OnlyPassing=%s", onlyPassing)
                    .hasSize(row.instances(onlyPassing));
        }
    }

    @ParameterizedTest
    @FieldSource("ROWS")
    void healthSummaryUsesCountedStatus(Row row) {
        var states = Map.of("passing", "healthy", "warning", "degraded", "critical", "down");

        await().untilAsserted(() -> assertThat(agent.getJson("/v1/health/summary?service=" + row.name())
                        .path("ServiceStates"))
                .filteredOn(service -> service.path("Name").asString().equals(row.name()))
                .map(service -> service.path("State").asString())
                .containsExactly(states.get(row.countsAs())));
    }

    @Test
    void serviceListShowsCountedStatus() {
        String table = agent.cli("services", "list").out();

        ROWS.forEach(row -> assertThat(table).containsPattern(row.address() + ":5432 +" + row.countsAs() + "\n"));
    }

    @Test
    void webUiShowsCountedStatus(@TempDir Path profile) throws Exception {
        Browser.assumeInstalled();
        try (var browser = new Browser(profile)) {
            for (Row row : ROWS) {
                browser.open("http://" + agent.http() + "/ui/#/services/" + row.name());
                browser.awaitText("tbody tr:has(.status." + row.countsAs() + ")", row.address());
            }
            browser.assertNoErrors();
        }
    }

    @Test
    @RequiresPrograms("haproxy")
    void haproxyUsesOnlyStatusesThatAreExactlyPassingOrWarning(@TempDir Path directory) throws Exception {
        var config = new StringBuilder("""
                agents: http://%s
                data_dir: data
                haproxy: {config: haproxy.cfg, socket: admin.sock, master_socket: master.sock}
                services:
                """.formatted(agent.http()));
        ROWS.forEach(row -> config.append("  %s: {health: warning, on_empty: drop}\n".formatted(row.name())));
        Path file = Files.writeString(directory.resolve("registry-haproxy.yaml"), config);

        Launcher.Result result = Launcher.run(
                List.of(Launcher.registryHaproxy().toString(), "dry-run", "-config", file.toString()), Map.of(), "");

        assertThat(result.exit()).as(result.all()).isZero();
        assertThat(ROWS)
                .filteredOn(row -> result.out().contains(row.address() + ":5432"))
                .as(result.out())
                .isEqualTo(ROWS.stream().filter(Row::isUsedByHaproxy).toList());
    }
}
