package registry.cli;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import org.junit.jupiter.api.io.TempDir;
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

    @ParameterizedTest
    @CsvSource({"-install, POST", "-use, PUT", "-remove, DELETE"})
    void readsKeyFromStandardInputOrFile(String flag, String method, @TempDir Path directory) throws IOException {
        try (var line = new CommandLine()) {
            line.on(method + " /v1/operator/keyring", 200, "");
            Path file = Files.writeString(directory.resolve("key"), "FROM+FILE=\n");

            assertThat(line.runWith("FROM+INPUT=\n", "keyring", flag + "=-").code())
                    .isZero();
            assertThat(line.run("keyring", flag + "=@" + file).code()).isZero();
            Result empty = line.runWith("", "keyring", flag + "=-");
            Result missing = line.run("keyring", flag + "=@" + directory.resolve("missing"));

            assertThat(empty).isEqualTo(new Result(1, "", "Invalid " + flag + ": the key is empty.\n"));
            assertThat(missing.code()).isOne();
            assertThat(line.requests())
                    .filteredOn(request -> request.contains("keyring"))
                    .satisfiesExactly(
                            request -> assertThat(request).contains("{\"Key\":\"FROM+INPUT=\"}"),
                            request -> assertThat(request).contains("{\"Key\":\"FROM+FILE=\"}"));
        }
    }
}
