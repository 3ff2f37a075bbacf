package registry.cli.lock;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import registry.cli.CommandLine;

class LockLossTest {
    private static final String KEY = "/v1/kv/job/.lock";
    private static final String HELD =
            "[{\"Key\": \"job/.lock\", \"Session\": \"id\", \"Flags\": %s}]".formatted(KeyLock.FLAGS);

    @AutoClose
    private final CommandLine line = new CommandLine()
            .on("PUT /v1/session/create", 200, "{\"ID\": \"id\"}")
            .on("PUT /v1/session/renew/id", 200, "[]")
            .on("GET " + KEY + "?consistent=", 200, HELD)
            .on("GET " + KEY + "?consistent=&index=7&wait=15s", 200, HELD)
            .on("PUT " + KEY + "?acquire=id&flags=" + KeyLock.FLAGS, 200, "true");

    LockLossTest() throws IOException {}

    @ParameterizedTest
    @CsvSource({
        "job exit 7, 2",
        "-shell=false job ./missing, 2",
        "job kill -9 $$, 2",
        "-child-exit-code job exit 7, 2",
        "-child-exit-code=false job exit 7, 0",
        "-child-exit-code=false -shell=false job ./missing, 0"
    })
    void reportsFailedChildUnlessDisabled(String args, int code) {
        line.on("PUT " + KEY + "?flags=" + KeyLock.FLAGS + "&release=id", 200, "true");

        CommandLine.Result result = line.run(("lock " + args).split(" "));

        assertThat(result.err()).contains("Error running handler");
        assertThat(result.code()).isEqualTo(code);
        assertThat(line.requests()).anyMatch(request -> request.contains("release=id"));
    }

    @ParameterizedTest
    @CsvSource({"true, 0, ''", "false, 2, Lock lost before the child exited"})
    void failsIfOnlyTheReleaseRevealsTheLoss(String wasHeld, int code, String error) {
        line.on("PUT " + KEY + "?flags=" + KeyLock.FLAGS + "&release=id", 200, wasHeld);

        CommandLine.Result result = line.run("lock", "job", "true");

        assertThat(result.err().strip()).isEqualTo(error);
        assertThat(result.code()).isEqualTo(code);
    }
}
