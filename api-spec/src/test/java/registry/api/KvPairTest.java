package registry.api;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;

import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.util.List;
import java.util.Random;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import registry.api.json.Json;
import tools.jackson.databind.JsonNode;

class KvPairTest {
    @ParameterizedTest
    @ValueSource(ints = {0, 1, 5_999, 6_000, 6_001, 6_002, 6_003, 11_999, 12_000, 200_000, 512 << 10})
    void writesSameBytesAsJacksonsEncoder(int size) throws IOException {
        byte[] value = new byte[size];
        new Random(size).nextBytes(value);
        var pair = new KvPair(0, "key", 0, value, "session", 1, 2);
        List<KvPair> pairs = List.of(pair, pair);
        JsonNode tree = Json.mapper().valueToTree(pairs);
        assertThat(tree.at("/1/Value").binaryValue()).isEqualTo(value);

        assertThat(Json.write(pairs)).isEqualTo(Json.write(tree));
        assertThat(Json.writePretty(pairs)).isEqualTo(Json.writePretty(tree));
        assertThat(Json.mapper().writeValueAsString(pairs).getBytes(UTF_8)).isEqualTo(Json.write(tree));
        Json.write(pairs, new ByteArrayOutputStream() {
            @Override
            public void flush() {
                assertThat(toByteArray()).as("the output at each flush").isEqualTo(Json.write(tree));
            }
        });
    }
}
