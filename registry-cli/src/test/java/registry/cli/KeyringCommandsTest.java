package registry.cli;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import registry.cli.CommandLine.Result;

class KeyringCommandsTest {
    @ParameterizedTest
    @CsvSource(delimiter = '|', textBlock = """
                    -use     | PUT    | 200 | ["dc1","dc2","dc3"] | true
                    -remove  | DELETE | 200 | ["dc1","dc2","dc3"] | true
                    -install | POST   | 200 | ["dc1","dc2","dc3"] | false
                    -use     | PUT    | 200 | ["dc1"]             | false
                    -remove  | DELETE | 200 | ["dc1"]             | false
                    -use     | PUT    | 500 | No known servers    | false
                    """)
    void namesUnchangedDatacenters(String flag, String method, int status, String datacenters, boolean warns)
            throws IOException {
        try (var line = new CommandLine()) {
            line.on(method + " /v1/operator/keyring", 200, "").on("GET /v1/catalog/datacenters", status, datacenters);

            Result result = line.run("keyring", flag + "=KEY");

            assertThat(result.code()).isZero();
            assertThat(result.out()).hasLineCount(1);
            if (warns) {
                assertThat(result.err()).contains("other datacenters are unchanged: dc2, dc3.");
            } else {
                assertThat(result.err()).isEmpty();
            }
        }
    }
}
