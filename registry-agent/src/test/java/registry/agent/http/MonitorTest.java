package registry.agent.http;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static registry.testsupport.Waits.awaitWakeUp;

import java.io.IOException;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

/** Tests the log stream of {@code /v1/agent/monitor}. */
class MonitorTest {
    private static final String MONITOR = "/v1/agent/monitor";

    @AutoClose
    private TestApi api;

    @BeforeEach
    void start() throws IOException {
        api = TestApi.start();
    }

    private void log(String line) {
        api.taps.forEach(tap -> tap.accept(line));
    }

    @Test
    void streamsLinesAsTheyAreLogged() throws IOException {
        try (Wire wire = api.wire()) {
            wire.get(MONITOR);
            // The headers must arrive before the first log line.
            Wire.Response head = wire.readHeaders();
            assertThat(head.status()).isEqualTo(200);
            assertThat(head.header("Content-Type")).isEqualTo("text/plain; charset=utf-8");
            assertThat(api.control).containsExactly("log info");
            for (int n = 0; n < 20; n++) {
                log("line " + n + "\n");
                assertThat(new String(wire.chunk(), UTF_8)).isEqualTo("line " + n + "\n");
            }
        }
        awaitWakeUp().until(api.taps::isEmpty);
        awaitWakeUp().untilAsserted(() -> assertThat(api.http.openStreamCount()).isZero());
    }

    @Test
    void usesRequestedLevelAndFormat() throws IOException {
        try (Wire wire = api.wire()) {
            wire.get(MONITOR + "?loglevel=DEBUG&logjson");
            assertThat(wire.readHeaders().status()).isEqualTo(200);
            assertThat(api.control).containsExactly("log DEBUG json");
        }
        Wire.Response unknown = api.send("GET", MONITOR + "?loglevel=xyz");
        assertThat(unknown.status()).isEqualTo(400);
        assertThat(unknown.text()).isEqualTo("Bad request: Unknown log level: xyz");
    }

    @Test
    void endsStreamOnShutdown() throws IOException {
        try (Wire wire = api.wire()) {
            wire.get(MONITOR);
            wire.readHeaders();
            api.http.close();
            assertThat(wire.chunk()).isEmpty();
            assertThat(api.taps).isEmpty();
        }
    }

    /** A client that does not read must not block logging or exhaust memory. */
    @Test
    void dropsAndCountsLinesForSlowClient() throws IOException {
        var line = "x".repeat(1000) + "\n";
        try (Wire wire = api.wire()) {
            wire.get(MONITOR);
            wire.readHeaders();
            int logged = 40_000;
            for (int n = 0; n < logged; n++) {
                log(line);
            }
            var text = new StringBuilder();
            int seen = 0;
            long dropped = 0;
            while (seen + dropped < logged) {
                text.append(new String(wire.chunk(), UTF_8));
                int end = text.lastIndexOf("\n");
                for (String each : text.substring(0, end).split("\n")) {
                    if (each.contains("count=")) {
                        dropped += Long.parseLong(each.replaceAll(".*count=", ""));
                    } else if (!each.isEmpty()) {
                        assertThat(each).hasSize(1000);
                        seen++;
                    }
                }
                text.delete(0, end + 1);
            }
            assertThat(dropped).isPositive();
            assertThat(seen + dropped).isEqualTo(logged);
        }
    }
}
