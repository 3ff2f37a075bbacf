package registry.cli;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** Tests which words {@code kv put} treats as flags, and which it stores. */
class KvPutFlagsTest {
    @ParameterizedTest
    @CsvSource(delimiter = '|', textBlock = """
                    k -token=SECRET          | SECRET | PUT /v1/kv/k
                    k --token SECRET v       | SECRET | PUT /v1/kv/k v
                    k v -token SECRET        | SECRET | PUT /v1/kv/k v
                    k -5 -token=SECRET       | SECRET | PUT /v1/kv/k -5
                    k -Xmx1g                 | ''     | PUT /v1/kv/k -Xmx1g
                    k -----BEGIN             | ''     | PUT /v1/kv/k -----BEGIN
                    k -=                     | ''     | PUT /v1/kv/k -=
                    k -- -token=x            | ''     | PUT /v1/kv/k -token=x
                    -- k -token=x            | ''     | PUT /v1/kv/k -token=x
                    k -token=SECRET -- --    | SECRET | PUT /v1/kv/k --
                    """)
    void separatesKnownFlagsFromValue(String args, String token, String request) throws IOException {
        try (var line = new CommandLine().on("PUT /v1/kv/k", 200, "true")) {
            assertThat(line.run(("kv put " + args).split(" ")).code()).isZero();
            assertThat(line.requests()).containsExactly(request);
            assertThat(line.header("X-consul-token")).isEqualTo(token);
        }
    }

    @ParameterizedTest
    @CsvSource({"-tokne=x k v,1", "k -token,1", "k v -tokne=x,1", "k -h,0"})
    void writesNothingAfterInvalidFlagOrHelpFlag(String args, int code) throws IOException {
        try (var line = new CommandLine()) {
            assertThat(line.run(("kv put " + args).split(" ")).code()).isEqualTo(code);
            assertThat(line.requests()).isEmpty();
        }
    }
}
