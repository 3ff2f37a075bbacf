package registry.server.fsm;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.InputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.MessageDigest;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Comparator;
import java.util.HashMap;
import java.util.HashSet;
import java.util.HexFormat;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.function.BiConsumer;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import registry.api.json.Json;
import registry.api.json.StrictJson;
import registry.api.json.UnknownFieldException;
import registry.rpc.RequestId;
import registry.server.acl.AclTables;
import registry.server.acl.NodeToken;
import registry.server.dedup.DedupOp;
import registry.server.feature.Feature;
import registry.server.feature.TableSpec;
import registry.server.session.SessionOp;
import registry.server.state.FeatureLevels;
import registry.server.state.Op;
import registry.server.state.OwnerLookups.Lookup;
import registry.server.state.ResultType;
import registry.server.state.State;
import registry.server.state.StateCodec;
import registry.server.state.TableDef;
import registry.server.state.Tx;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.node.ObjectNode;

/**
 * Pins the encoding of every command and every table row. The names of record components and enum constants are part of
 * the Raft log and snapshot formats.
 *
 * <p>Each feature level has a golden file with the encodings that it adds. Never change the file of a released level:
 * running servers and existing data directories depend on it. To rename a component, keep its encoded name with
 * {@code @JsonProperty}.
 */
class GoldenEncodingTest {
    /** A command or a table, with its name in the golden files. */
    private record Encoded(String name, Class<?> type, int featureLevel) {}

    @Test
    void everyCommandAndRowIsEncodedAsInTheGoldenFiles() throws IOException {
        Set<String> lowerLevels = new HashSet<>();
        for (int level = FeatureLevels.BASE; level <= Features.SUPPORTED_LEVEL; level++) {
            List<String> actual = encodeSamples(level);
            actual.removeAll(lowerLevels);
            Path actualFile = Files.write(Path.of("target", fileName(level)), actual);

            List<String> missing = new ArrayList<>(goldenLines(level));
            missing.removeAll(actual);
            assertThat(missing)
                    .as("golden encodings that have changed; see %s", actualFile)
                    .isEmpty();
            List<String> unpinned = new ArrayList<>(actual);
            unpinned.removeAll(goldenLines(level));
            assertThat(unpinned)
                    .as("encodings without a golden entry; see %s", actualFile)
                    .isEmpty();
            lowerLevels.addAll(actual);
        }
    }

    /** A release adds the checksum of its new level. Never change an existing checksum. */
    @ParameterizedTest
    @CsvSource({
        "1, 82154cc6bd2115b419d338d9f5a975b56d3a5a7926124b66048efd7418dc09f9",
        "2, 906f1ad167088533461324fa0ed9c1e1312ee5d014cc8a3472291ee062505134"
    })
    void goldenFileOfReleasedLevelIsUnchanged(int level, String sha256) throws Exception {
        assertThat(level).isLessThanOrEqualTo(Features.SUPPORTED_LEVEL);
        try (InputStream in = GoldenEncodingTest.class.getResourceAsStream(fileName(level))) {
            assertThat(MessageDigest.getInstance("SHA-256").digest(in.readAllBytes()))
                    .withFailMessage(
                            "%s has changed, but released servers cannot read new data at this level. Restore the file, and declare a new level: see docs/internals/adding-a-feature.md",
                            fileName(level))
                    .isEqualTo(bytes(sha256));
        }
    }

    @Test
    void everyGoldenEntryIsDecodedWithoutLoss() throws IOException {
        forEachGoldenEntry((type, json) -> assertThat(json(decode(json, type))).isEqualTo(json));
    }

    @Test
    void unknownFieldIsRejectedInEveryRecord() throws IOException {
        forEachGoldenEntry((type, json) -> {
            JsonNode root = Json.tree(json.getBytes(UTF_8));
            for (ObjectNode record : records(root)) {
                record.put("AddedLater", 1);
                assertThatThrownBy(() -> decode(root.toString(), type), "%s", root)
                        .isInstanceOf(UnknownFieldException.class)
                        .hasMessageContaining("AddedLater");
                record.remove("AddedLater");
            }
        });
    }

    @Test
    void everyFeatureReportsTheHighestLevelThatItDeclares() {
        for (Feature feature : Features.ALL) {
            int highest = encodedTypes(feature)
                    .mapToInt(encoded -> Math.max(encoded.featureLevel(), FeatureLevels.declaredBy(encoded.type())))
                    .max()
                    .orElse(FeatureLevels.BASE);
            assertThat(feature.featureLevel()).as(feature.getClass().getName()).isEqualTo(highest);
        }
    }

    @Test
    void tableNamesAreUnique() {
        assertThat(Fsm.TABLES).extracting(TableDef::name).doesNotHaveDuplicates();
    }

    @Test
    void commandHeaderAndRequestEnvelopeAreUnchanged() {
        Op<Boolean> op = new SessionOp.Destroy("s");
        String times = "0000000000000002" + "0000000000000003";
        String request = "0163" + "0000000000000005" + "0000000000000004" + "00000007";
        String body = hex("{\"ID\":\"s\"}");

        assertThat(CommandCodec.encode(op, 2, 3)).isEqualTo(bytes("0106" + times + body));
        assertThat(CommandCodec.encode(new DedupOp<>(new RequestId("c", 5, 4), 7, op, ResultType.BOOLEAN), 2, 3))
                .isEqualTo(bytes("0114" + times + request + "06" + body));
    }

    @Test
    void guardIsUnchanged() {
        Op<Boolean> op = new SessionOp.Destroy("s");
        var guarded = new GuardedOp(List.of(new Lookup("sessions", -1, "s", List.of("n"))), op);
        String times = "0000000000000002" + "0000000000000003";
        String lookups = "[{\"Table\":\"sessions\",\"Index\":-1,\"Key\":\"s\",\"Owners\":[\"n\"]}]";
        String wrapped = "0106" + times + hex("{\"ID\":\"s\"}");
        byte[] command = bytes("0115" + times + "%08x".formatted(lookups.length()) + hex(lookups) + wrapped);

        assertThat(CommandCodec.encode(guarded, 2, 3)).isEqualTo(command);
        assertThat(CommandCodec.op(command)).isEqualTo(guarded);
        for (int length = 0; length < command.length - 10; length++) {
            assertThat(CommandCodec.unreadable(Arrays.copyOf(command, length)).orElseThrow())
                    .contains("truncated");
        }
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
        assertThat(snapshot.toByteArray()).isEqualTo(bytes(header + baseIndexTime + tables + rows + indexes));
    }

    private static Stream<Encoded> encodedTypes(Feature feature) {
        return Stream.concat(
                feature.commands().stream()
                        .map(command -> new Encoded(
                                "command/%03d".formatted(command.code()), command.opClass(), command.featureLevel())),
                feature.tables().stream()
                        .map(TableSpec::table)
                        .map(table -> new Encoded("table/" + table.name(), table.type(), table.featureLevel())));
    }

    private static List<Encoded> encodedTypes() {
        return Features.ALL.stream()
                .flatMap(GoldenEncodingTest::encodedTypes)
                .sorted(Comparator.comparing(Encoded::name))
                .toList();
    }

    /** Returns one line for each sample that a server of the given level can write. */
    private static List<String> encodeSamples(int level) {
        List<String> lines = new ArrayList<>();
        for (Encoded encoded : encodedTypes()) {
            if (encoded.featureLevel() <= level) {
                for (Object sample : SampleValues.of(encoded.type(), level)) {
                    lines.add(encoded.name() + " " + json(sample));
                }
            }
        }
        return lines;
    }

    private static void forEachGoldenEntry(BiConsumer<Class<?>, String> check) throws IOException {
        Map<String, Class<?>> types = new HashMap<>();
        encodedTypes().forEach(encoded -> types.put(encoded.name(), encoded.type()));
        for (int level = FeatureLevels.BASE; level <= Features.SUPPORTED_LEVEL; level++) {
            for (String line : goldenLines(level)) {
                String[] nameAndJson = line.split(" ", 2);
                assertThat(types).containsKey(nameAndJson[0]);
                check.accept(types.get(nameAndJson[0]), nameAndJson[1]);
            }
        }
    }

    /**
     * Returns the JSON objects within a sample that represent Java records. Empty objects, maps and free-form JSON are
     * excluded.
     */
    private static List<ObjectNode> records(JsonNode json) {
        List<ObjectNode> records = new ArrayList<>();
        boolean isFreeForm = json.has(SampleValues.MAP_KEY) || json.has("MeshGateway");
        if (json instanceof ObjectNode object && !object.isEmpty() && !isFreeForm) {
            records.add(object);
        }
        json.forEach(child -> records.addAll(records(child)));
        return records;
    }

    private static Object decode(String json, Class<?> type) {
        byte[] bytes = json.getBytes(UTF_8);
        return StrictJson.read(bytes, 0, bytes.length, type);
    }

    private static String fileName(int level) {
        return "encodings-level-" + level + ".txt";
    }

    private static List<String> goldenLines(int level) throws IOException {
        try (InputStream in = GoldenEncodingTest.class.getResourceAsStream(fileName(level))) {
            return in == null
                    ? List.of()
                    : new String(in.readAllBytes(), UTF_8).lines().toList();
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
