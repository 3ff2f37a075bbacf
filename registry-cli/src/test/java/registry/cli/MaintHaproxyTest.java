package registry.cli;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.util.List;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import registry.api.BackendStatus;
import registry.api.BackendStatus.State;
import registry.api.json.Json;

/** Tests how {@code maint -haproxy} reports each state of a backend. The instance is already in maintenance. */
class MaintHaproxyTest {
    private static final String BACKENDS = "GET /v1/health/haproxy/web?consistent=&instance=web&node=app";
    private static final String ENABLE = "PUT /v1/agent/service/maintenance/web?enable=true&reason=r";

    @AutoClose
    private CommandLine line;

    @BeforeEach
    void start() throws IOException {
        String instance = """
                "Service": {"ID": "web", "Service": "web"},
                "Checks": [{"Node": "app", "CheckID": "_service_maintenance:web", "Notes": "r", "Status": "critical"}]
                """;
        line = new CommandLine()
                .on("GET /v1/agent/health/service/id/web", 200, "{" + instance + "}")
                .on("GET /v1/health/service/web?consistent=", 200, "[{\"Node\": {\"Node\": \"app\"}," + instance + "}]")
                .on(ENABLE, 200, "");
    }

    @ParameterizedTest
    @CsvSource({
        "SILENT, has stopped reporting, systemctl restart registry-haproxy",
        "INCOMPLETE, too large, registry status",
        "OUTDATED, has not applied, registry-haproxy status",
        "READY, has not applied, registry-haproxy status",
        "PENDING, does not have the instance up, use -wait without -haproxy",
        "DRAINING, still draining, -wait"
    })
    void failsIfOneBackendHasNotDrained(State state, String cause, String next) {
        setSecondBackend(state);

        var result = drain("0s");

        assertThat(result.code()).isOne();
        assertThat(result.err()).contains("HAProxy on lb2", cause, next).doesNotContain("lb1", "Waiting");
    }

    @Test
    void explainsBackendThatIsBeingAddedOrRemoved() {
        line.on(BACKENDS, 200, Json.write(List.of(new BackendStatus("lb1", "", State.DRAINING))));

        var result = drain("0s");

        assertThat(result.code()).isOne();
        assertThat(result.err())
                .contains(
                        "HAProxy on lb1",
                        "being added or removed",
                        "reload HAProxy",
                        "-wait",
                        "registry-haproxy status");
    }

    @Test
    void skipsStoppedHaproxyWithWarning() {
        setSecondBackend(State.STOPPED);

        var result = drain("1m");

        assertThat(result.code()).isZero();
        assertThat(result.err()).isEqualTo("Warning: Skipped HAProxy on lb2, which has stopped.\n");
    }

    @Test
    void showsEachObstacleOnceOnTerminal() {
        setSecondBackend(State.DRAINING);
        line.tty(true, true);

        assertThat(drain("1s").err()).containsOnlyOnce("Waiting: HAProxy on lb2 (backend web) is still draining");
    }

    @Test
    void changesNothingIfNoBackendCanConfirm() {
        line.on(BACKENDS, 200, "[]");

        var result = drain("1m");

        assertThat(result.code()).isOne();
        assertThat(result.err()).contains("no HAProxy reports a backend for web");
        assertThat(line.requests()).doesNotContain(ENABLE);
    }

    private void setSecondBackend(State state) {
        var backends = List.of(new BackendStatus("lb1", "web", State.DRAINED), new BackendStatus("lb2", "web", state));
        line.on(BACKENDS, 200, Json.write(backends));
    }

    private CommandLine.Result drain(String wait) {
        return line.run("maint", "-enable", "-service=web", "-reason=r", "-haproxy", "-wait=" + wait);
    }
}
