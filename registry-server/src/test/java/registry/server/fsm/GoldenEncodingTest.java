package registry.server.fsm;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;

import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.InputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HexFormat;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import org.junit.jupiter.api.Test;
import registry.api.json.Json;
import registry.rpc.RequestId;
import registry.server.acl.AclTables;
import registry.server.acl.NodeToken;
import registry.server.dedup.DedupOp;
import registry.server.session.SessionOp;
import registry.server.state.Op;
import registry.server.state.State;
import registry.server.state.StateCodec;
import registry.server.state.Tx;

/**
 * Pins the encoding of every command and every table row. The names of record components and enum
 * constants are the format of the Raft log and of snapshots.
 *
 * <p>To rename a component, keep its encoded name with {@code @JsonProperty}. Do not change an
 * existing line of the golden file: other servers and existing data directories depend on it.
 */
class GoldenEncodingTest {
    private static final String GOLDEN_FILE = "encodings.txt";
    private static final Path ACTUAL_FILE = Path.of("target", GOLDEN_FILE);

    @Test
    void everyCommandAndRowIsEncodedAsInTheGoldenFile() throws IOException {
        List<String> actual = new ArrayList<>();
        encodedTypes()
                .forEach((name, type) ->
                        SampleValues.of(type)
                                .forEach(sample -> actual.add(name + " " + json(sample))));
        Files.write(ACTUAL_FILE, actual);

        assertThat(actual)
                .as("the current encodings, which are also in %s", ACTUAL_FILE.toAbsolutePath())
                .containsExactlyInAnyOrderElementsOf(goldenLines());
    }

    @Test
    void everyGoldenEntryIsDecodedWithoutLoss() throws IOException {
        Map<String, Class<?>> types = encodedTypes();
        for (String line : goldenLines()) {
            String[] nameAndJson = line.split(" ", 2);
            assertThat(types).containsKey(nameAndJson[0]);
            Object decoded = Json.read(nameAndJson[1].getBytes(UTF_8), types.get(nameAndJson[0]));
            assertThat(json(decoded)).as(nameAndJson[0]).isEqualTo(nameAndJson[1]);
        }
    }

    @Test
    void commandHeaderAndRequestEnvelopeAreUnchanged() {
        Op op = new SessionOp.Destroy("s");
        String times = "0000000000000002" + "0000000000000003";
        String request = "0163" + "0000000000000005" + "0000000000000004" + "00000007";
        String body = hex("{\"ID\":\"s\"}");

        assertThat(CommandCodec.encode(op, 2, 3)).isEqualTo(bytes("0106" + times + body));
        assertThat(CommandCodec.encode(new DedupOp(new RequestId("c", 5, 4), 7, op), 2, 3))
                .isEqualTo(bytes("0114" + times + request + "06" + body));
    }

    @Test
    void snapshotLayoutIsUnchanged() throws IOException {
        var tx = new Tx(State.empty(), 2, 3);
        tx.put(AclTables.NODES, new NodeToken("n", "d"));
        tx.bumpIndex("i");
        var snapshot = new ByteArrayOutputStream();
        new StateCodec(Fsm.TABLES).write(tx.after(), snapshot);

        String header = hex("RGST") + "00000001";
        String baseIndexTime = "0000000000000000" + "0000000000000002" + "0000000000000003";
        String tables = "00000001" + "0009" + hex("acl-nodes");
        String rows = "00000001" + "00000019" + hex("{\"Node\":\"n\",\"Digest\":\"d\"}");
        String indexes = "00000001" + "00000001" + hex("i") + "0000000000000002";
        assertThat(snapshot.toByteArray())
                .isEqualTo(bytes(header + baseIndexTime + tables + rows + indexes));
    }

    /** Returns the type of every command and row by its name in the golden file. */
    private static Map<String, Class<?>> encodedTypes() {
        Map<String, Class<?>> types = new TreeMap<>();
        for (CommandType command : CommandType.values()) {
            if (command.op() != DedupOp.class) {
                types.put("command/%03d".formatted(command.code()), command.op());
            }
        }
        Fsm.TABLES.forEach(table -> types.put("table/" + table.name(), table.type()));
        return types;
    }

    private static List<String> goldenLines() throws IOException {
        try (InputStream in = GoldenEncodingTest.class.getResourceAsStream(GOLDEN_FILE)) {
            return new String(in.readAllBytes(), UTF_8).lines().toList();
        }
    }

    private static String json(Object value) {
        return new String(Json.write(value), UTF_8);
    }

    private static String hex(String text) {
        return HexFormat.of().formatHex(text.getBytes(UTF_8));
    }

    private static byte[] bytes(String hex) {
        return HexFormat.of().parseHex(hex);
    }
}
