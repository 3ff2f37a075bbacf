package registry.haproxy.render;

import static org.assertj.core.api.Assertions.assertThat;

import java.net.InetAddress;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import registry.haproxy.catalog.DesiredServer;
import registry.haproxy.catalog.Endpoint;
import registry.haproxy.config.ConfigReader;
import registry.haproxy.runtime.Slot;

class ServerStatesTest {
    private static final Endpoint ENDPOINT = new Endpoint(InetAddress.ofLiteral("10.0.0.1"), 80);
    private static final int WEIGHT = 3;

    @Test
    void startSavesUncheckedServerAsDown() {
        assertThat(ServerStates.forStart(structure(false, false), layout(false)))
                .isEqualTo(ServerStates.HEADER + "0 web 1 srv1 10.0.0.1 0 0 3 3 0 1 0 0 6 0 0 1 - 80 -\n");
    }

    /** The slot has the weight 50. The last column has the fields from {@code srv_op_state} to the agent's state. */
    @ParameterizedTest(name = "{0}")
    @CsvSource(delimiter = '|', useHeadersInDisplayName = true, textBlock = """
            case               | agent | zeroWarning | draining | state | admin | agentState | saved
            up                 | false | false       | false    | 2     | 0     | 0          | 2 0 3 3 0 15 0 0 6 0
            slow start         | false | false       | false    | 1     | 0     | 0          | 1 0 3 3 9 15 0 0 6 0
            draining           | false | false       | true     | 2     | 0     | 0          | 2 8 0 0 0 15 0 0 6 0
            agent disabled     | true  | false       | false    | 2     | 8     | 2          | 2 0 100 100 0 15 0 0 6 2
            drained by agent   | true  | false       | false    | 2     | 12    | 7          | 2 8 50 100 0 15 0 0 6 6
            agent overruled    | true  | false       | true     | 2     | 0     | 6          | 2 8 0 100 0 15 0 0 6 2
            down, no warnings  | true  | true        | false    | 0     | 0     | 6          | 2 1 50 100 0 15 0 0 6 2
            drain, no warnings | true  | true        | false    | 1     | 8     | 6          | 2 0 50 100 9 15 0 0 6 6
            """)
    void reloadSavesLastKnownState(
            String name,
            boolean hasAgent,
            boolean forbidsWarnings,
            boolean draining,
            int state,
            int admin,
            int agent,
            String saved) {
        var slot = new Slot(
                /* backendId= */ 4,
                /* id= */ 2,
                "srv2",
                ENDPOINT,
                admin,
                state,
                /* weight= */ 50,
                /* sinceChange= */ 9,
                /* checkStatus= */ 15,
                /* isBeingChecked= */ false,
                agent);

        String file = ServerStates.forReload(
                structure(hasAgent, forbidsWarnings), layout(draining), Map.of("web", List.of(slot)));

        assertThat(file).isEqualTo(ServerStates.HEADER + "4 web 1 srv1 10.0.0.1 " + saved + " 0 1 - 80 -\n");
    }

    private static SlotLayout layout(boolean draining) {
        return new SlotLayout(Map.of("web", Map.of(1, new DesiredServer(ENDPOINT, WEIGHT, draining, "n/web"))));
    }

    private static Structure structure(boolean hasAgent, boolean forbidsWarnings) {
        String config = """
                haproxy: {config: haproxy.cfg, global: [%s]}
                services:
                  web: {bind: ':80', check: {type: http, path: /}, server_options: %s}
                """.formatted(
                forbidsWarnings ? "zero-warning" : "maxconn 100", hasAgent ? "agent-check agent-port 1" : "maxconn 9");
        return new ConfigRenderer(ConfigReader.parse(Path.of("/unused/in.yaml"), config)).structure(Map.of("web", 1));
    }
}
