package registry.cli;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** Checks that commands reject malformed JSON and Base64 before they send a request. */
class MalformedInputTest {
    @AutoClose
    private final CommandLine line = new CommandLine();

    MalformedInputTest() throws IOException {}

    @ParameterizedTest
    @ValueSource(strings = {"staging", "new value", "{\"a\":\"bc\"}", "-_-_", "bmV3é"})
    void kvPutRejectsInvalidBase64(String value) {
        assertRejected(line.runWith(value, "kv", "put", "-base64", "a", "-"), "Cannot base 64 decode data");
    }

    @Test
    void kvPutDoesNotTreatUnknownFlagAsKey() {
        assertRejected(line.run("kv", "put", "-nope", "k"), "flag provided but not defined: -nope");
    }

    @Test
    void kvPutAcceptsWrappedBase64() {
        line.on("PUT /v1/kv/a", 200, "true").runWith("bm\r\nV3\n", "kv", "put", "-base64", "a", "-");

        assertThat(line.requests()).containsExactly("PUT /v1/kv/a new");
    }

    @ParameterizedTest
    @ValueSource(strings = {"", "{} {}", "{}}", "{", "[]", "\"text\""})
    void authMethodRejectsConfigThatIsNotOneObject(String config) {
        assertRejected(
                line.runWith(config, "acl", "auth-method", "create", "-type=jwt", "-name=a", "-config=-"),
                "given with -config");
    }

    @ParameterizedTest
    @ValueSource(
            strings = {
                "{\"TemplatedPolicy\":{\"builtin/dns\":{}}} {}",
                "{\"TemplatedPolicy\":{\"builtin/service\":\"web\"}}",
                "{\"TemplatedPolicy\":{\"builtin/service\":{\"Name\":[\"web\"]}}}"
            })
    void tokenRejectsMalformedTemplatedPolicyFile(String json, @TempDir Path directory) throws IOException {
        Path file = Files.writeString(directory.resolve("policies.json"), json);

        assertRejected(line.run("acl", "token", "create", "-templated-policy-file=" + file), "Failed to parse " + file);
    }

    private void assertRejected(CommandLine.Result result, String error) {
        assertThat(line.requests()).isEmpty();
        assertThat(result.code()).isEqualTo(1);
        assertThat(result.err()).contains(error);
    }
}
