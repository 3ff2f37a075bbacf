package registry.cli.kv;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

class JsonArraySplitterTest {
    @ParameterizedTest
    @ValueSource(ints = {1, 2, 7, 100})
    void emitsEachObjectForAnyChunkSize(int chunkSize) throws IOException {
        List<String> objects = List.of("{\"a\":\"}]\\\\\"}", "{}", "{\"b\":[{\"c\":\"\\\"{\"},[]],\"d\":1}");
        byte[] json = ("[\n" + String.join(" ,", objects) + "]").getBytes(UTF_8);
        List<String> found = new ArrayList<>();
        try (var splitter = new JsonArraySplitter(object -> found.add(new String(object, UTF_8)))) {
            for (int at = 0; at < json.length; at += chunkSize) {
                splitter.write(json, at, Math.min(chunkSize, json.length - at));
            }
        }
        assertThat(found).isEqualTo(objects);
    }
}
