package registry.cli;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** Tests which words {@code kv put} treats as flags, and which flags it accepts together. */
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

    @ParameterizedTest
    @CsvSource(delimiter = '|', textBlock = """
                    -cas -modify-index=1 -acquire -session=s | only one of -cas, -acquire and -release
                    -cas -release -session=s                 | only one of -cas, -acquire and -release
                    -acquire -release -session=s             | only one of -cas, -acquire and -release
                    """)
    void writesNothingIfConditionWouldBeDropped(String flags, String error) throws IOException {
        try (var line = new CommandLine()) {
            var result = line.run(("kv put " + flags + " k v").split(" "));

            assertThat(result.code()).isOne();
            assertThat(result.err()).contains(error);
            assertThat(line.requests()).isEmpty();
        }
    }

    @ParameterizedTest
    @CsvSource(delimiter = '|', textBlock = """
                    -cas=false -acquire -session=s      | ?acquire=s
                    -acquire=false -release -session=s  | ?release=s
                    -cas -modify-index=1 -release=false | ?cas=1
                    -cas=false -modify-index=1          | ''
                    -modify-index=0                     | ''
                    """)
    void ignoresConditionThatIsTurnedOff(String flags, String query) throws IOException {
        try (var line = new CommandLine().on("PUT /v1/kv/k" + query, 200, "true")) {
            assertThat(line.run(("kv put " + flags + " k v").split(" ")).code()).isZero();
        }
    }
}
