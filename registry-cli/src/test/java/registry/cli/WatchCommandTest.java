package registry.cli;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import java.io.IOException;
import java.util.Collections;
import java.util.concurrent.FutureTask;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** Tests {@code registry watch} against a stub agent. {@code WatchIT} tests it as a process. */
class WatchCommandTest {
    @AutoClose
    private CommandLine line;

    @BeforeEach
    void start() throws IOException {
        line = new CommandLine().on("GET /v1/event/list", 200, "[{\"ID\": \"past\"}]");
    }

    @ParameterizedTest
    @CsvSource({"watch, Watch type must be specified", "watch -type=key, Must specify a single key"})
    void rejectsInvalidWatchBeforeAnyRequest(String command, String error) {
        var result = line.run(command.split(" "));

        assertThat(result.code()).isNotZero();
        assertThat(result.err()).contains(error);
        assertThat(line.requests()).isEmpty();
    }

    @ParameterizedTest
    @CsvSource({"event, /v1/agent/self", "health, /v1/agent/members"})
    void failsIfFirstRequestFails(String type, String path) {
        var result = line.run("watch", "-type=" + type);

        assertThat(result.code()).isOne();
        assertThat(result.err()).contains("Error querying Consul agent");
        assertThat(line.requests()).containsExactly("GET " + path);
    }

    @Test
    void printsPastEventsWithoutCommand() {
        var result = line.on("GET /v1/agent/self", 200, "{}").run("watch", "-type=event");

        assertThat(result.code()).isZero();
        assertThat(result.out()).contains("past");
    }

    @ParameterizedTest
    @CsvSource({"-type=event|exit 3", "-type=event|-shell|exit 3", "-type=event|-shell=false|sh|-c|exit 3"})
    void stopsWhenCommandFails(String arguments) {
        var result = line.on("GET /v1/agent/self", 200, "{}").run(("watch|" + arguments).split("\\|"));

        assertThat(result.code()).isOne();
        assertThat(result.err().strip()).startsWith("Error executing handler").endsWith(" 3");
    }

    @Test
    void healthWatchWithCommandReportsFailedQueryAndRetries() throws Exception {
        line.on("GET /v1/agent/members", 200, "[]");
        var result = new FutureTask<>(() -> line.run("watch", "-type=health", "true"));
        Thread thread = Thread.ofPlatform().daemon().start(result);

        await().until(() -> Collections.frequency(line.requests(), "GET /v1/health/summary") > 1);
        thread.interrupt();

        assertThat(result.get().err()).contains("Watch errored: type=health");
    }

    @Test
    void printsHealthOfTheAgentsDatacenterWithoutCommand() {
        line.on("GET /v1/agent/members", 200, "[{\"Tags\": {\"dc\": \"west\"}}]")
                .on(
                        "GET /v1/health/summary",
                        200,
                        "{\"State\": \"healthy\", \"Message\": \"fine\", \"Leader\": true, \"Complete\": true, \"Problems\": []}");

        var result = line.run("watch", "-type=health");

        assertThat(result.code()).as(result.err()).isZero();
        assertThat(result.out()).contains("west");
    }
}
