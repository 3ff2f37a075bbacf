package registry.cli.kv;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.io.ByteArrayInputStream;
import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Base64;
import java.util.Collections;
import java.util.List;
import java.util.Random;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;
import registry.cli.CommandLine;
import registry.cli.terminal.CommandException;

class KvImportTest {
    private static final String VALID = "{\"key\":\"a\",\"value\":\"bmV3\"}";

    @AutoClose
    private final CommandLine line = new CommandLine().on("PUT /v1/kv/a", 200, "true");

    KvImportTest() throws IOException {}

    /** Over HTTPS, a handshake costs several times as much as a write. */
    @Test
    void reusesItsConnection() {
        String input = Collections.nCopies(100, VALID).toString();

        assertThat(line.runWith(input, "kv", "import", "-").code()).isZero();

        assertThat(line.requests()).hasSize(100);
        assertThat(line.connections()).isLessThan(50);
    }

    @ParameterizedTest
    @CsvSource(delimiter = '|', quoteCharacter = '`', textBlock = """
                    ``                                     | the input is empty
                    {"a":"new"}                            | the input is not an array
                    VALID                                  | the input is not an array
                    kv.json                                | line 1, column
                    [VALID,                                | line 1, column
                    [VALID] [VALID]                        | expected a single array
                    [VALID,"b"]                            | entry 2 on line 1 is "b"
                    [VALID,null]                           | entry 2 on line 1 is missing
                    [VALID,{"b":"bmV3"}]                   | entry 2 on line 1: key is missing
                    [VALID,{"key":""}]                     | key is ""
                    [VALID,{"key":5}]                      | key is 5
                    [VALID,{"key":"b","value":{"port":1}}] | (key "b"): value is a JSON object
                    [VALID,{"key":"b","value":8080}]       | (key "b"): value is a JSON number
                    [VALID,{"key":"b","value":"staging"}]  | (key "b"): missing padding
                    [VALID,{"key":"b","value":"a b="}]     | (key "b"): Illegal base64 character
                    [VALID,{"key":"b","flags":-1}]         | (key "b"): flags is -1
                    [VALID,{"key":"b","flags":1.5}]        | flags is 1.5
                    [VALID,{"key":"b","flags":"1"}]        | flags is "1"
                    [{"key":"b","flags":18446744073709551616}] | flags is 18446744073709551616
                    """)
    void writesNothingAndNamesTheErrorWhenInputIsInvalid(String input, String error) {
        var result = line.runWith(input.replace("VALID", VALID), "kv", "import", "-");

        assertThat(line.requests()).isEmpty();
        assertThat(result.code()).isEqualTo(1);
        assertThat(result.err()).contains(error);
    }

    @ParameterizedTest
    @ValueSource(
            strings = {
                "[{\"key\":\"a\",\"flags\":null,\"value\":\"bmV3\"}]",
                "[{\"LockIndex\":0,\"Key\":\"a\",\"Flags\":0,\"Value\":\"bmV3\"}]",
                "[{\"key\":\"b\",\"KEY\":\"a\",\"value\":\"bm\\r\\nV3\\n\"}]\n"
            })
    void importsWhatConsulAccepts(String input) {
        assertThat(line.runWith(input, "kv", "import", "-").err()).isEmpty();
        assertThat(line.requests()).containsExactly("PUT /v1/kv/a new");
    }

    @Test
    void importsFromPipeThatCanBeReadOnlyOnce(@TempDir Path directory) throws Exception {
        String pipe = directory.resolve("pipe").toString();
        assertThat(new ProcessBuilder("mkfifo", pipe).start().waitFor()).isZero();
        Process writer = new ProcessBuilder("sh", "-c", "echo \"$1\" >\"$0\"", pipe, "[" + VALID + "]").start();
        try {
            assertThat(line.run("kv", "import", "@" + pipe).out()).isEqualTo("Imported: a\n");
        } finally {
            writer.destroy();
        }
    }

    @Test
    void readsRandomEntriesAndRejectsEveryTruncation() throws IOException {
        var random = new Random(1);
        for (int round = 0; round < 20; round++) {
            var value = new byte[random.nextInt(200)];
            random.nextBytes(value);
            var expected = new KvImportReader.Entry("p/k" + round, random.nextLong(), value);
            String json = "[{\"key\":\"k%d\",\"flags\":%s,\"value\":\"%s\"},{\"key\":\"\",\"value\":null}]"
                    .formatted(
                            round,
                            Long.toUnsignedString(expected.flags()),
                            Base64.getMimeEncoder().encodeToString(value).replace("\r\n", "\\n"));

            assertThat(read(json))
                    .usingRecursiveComparison()
                    .isEqualTo(List.of(expected, new KvImportReader.Entry("p/", 0, new byte[0])));
            for (int length = 0; length < json.length(); length++) {
                String truncated = json.substring(0, length);
                assertThatThrownBy(() -> read(truncated), "%s", truncated).isInstanceOf(CommandException.class);
            }
        }
    }

    private static List<KvImportReader.Entry> read(String json) throws IOException {
        var entries = new ArrayList<KvImportReader.Entry>();
        KvImportReader.read(new ByteArrayInputStream(json.getBytes(UTF_8)), "p/", entries::add);
        return entries;
    }
}
