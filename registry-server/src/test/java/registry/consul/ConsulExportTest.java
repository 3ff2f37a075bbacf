package registry.consul;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.ByteArrayInputStream;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.math.BigInteger;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.HexFormat;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import org.msgpack.core.MessagePack;
import org.msgpack.core.MessageUnpacker;
import registry.server.TestServer;
import tools.jackson.databind.JsonNode;

/**
 * Tests the export of registry snapshots to Consul's format. The tests compare the exported rows with snapshots that
 * Consul wrote, and verify that the exported archive is complete.
 */
class ConsulExportTest {
    /**
     * The row types that the comparison ignores. Consul servers generate these rows themselves, so an exported snapshot
     * does not have to reproduce them.
     */
    private static final List<MessageType> SERVER_GENERATED_TYPES = List.of(
            MessageType.AUTOPILOT,
            MessageType.INDEX,
            MessageType.CHUNKING,
            MessageType.COORDINATES,
            MessageType.FEDERATION_STATE);

    @TempDir
    private Path dir;

    private Path importAndExport(Path from) throws IOException {
        var registrySnapshot = new ByteArrayOutputStream();
        ConsulFiles.convert(from).writeTo(registrySnapshot);
        Path file = dir.resolve("exported.snap");
        ConsulExport.write(new ByteArrayInputStream(registrySnapshot.toByteArray()), file);
        return file;
    }

    /**
     * Returns the rows of an archive in sorted order, each normalized by {@link #encoding}. Rows of the types in
     * {@code SERVER_GENERATED_TYPES} are omitted.
     */
    private static List<String> rows(Path archive) throws IOException {
        byte[] state = ConsulFiles.state(archive);
        MessageUnpacker in = MessagePack.newDefaultUnpacker(state);
        in.skipValue();
        List<String> rows = new ArrayList<>();
        while (in.hasNext()) {
            int type = in.unpackInt();
            String row = type + " " + encoding(in, state);
            if (!SERVER_GENERATED_TYPES.contains(MessageType.of(type))) {
                rows.add(row);
            }
        }
        rows.sort(null);
        return rows;
    }

    /**
     * Reads the next value and returns a string that describes its encoding. Scalars appear as hexadecimal bytes, and
     * map fields are sorted by name. The values of {@code CreateIndex}, {@code ModifyIndex}, {@code Hash} and
     * {@code Type} are omitted.
     */
    private static String encoding(MessageUnpacker in, byte[] all) throws IOException {
        int from = (int) in.getTotalReadBytes();
        return switch (in.getNextFormat().getValueType()) {
            case MAP -> {
                var fields = new TreeMap<String, String>();
                for (int remaining = in.unpackMapHeader(); remaining > 0; remaining--) {
                    String name = in.unpackString();
                    String value = encoding(in, all);
                    fields.put(name, name.matches("(Create|Modify)Index|Hash|Type") ? "" : value);
                }
                yield fields.toString();
            }
            case ARRAY -> {
                var elements = new ArrayList<String>();
                for (int remaining = in.unpackArrayHeader(); remaining > 0; remaining--) {
                    elements.add(encoding(in, all));
                }
                yield elements.toString();
            }
            default -> {
                in.skipValue();
                yield HexFormat.of().formatHex(Arrays.copyOfRange(all, from, (int) in.getTotalReadBytes()));
            }
        };
    }

    @ParameterizedTest
    @ValueSource(strings = {"plain", "acl"})
    void exportsSameRowsAsOriginal(String name) throws Exception {
        Path original = ConsulFiles.archive(name);
        assertThat(rows(importAndExport(original))).hasSizeGreaterThan(320).isEqualTo(rows(original));
    }

    /**
     * The export must sort the fields, as Consul's encoder does, even though Consul's decoder accepts them in any
     * order.
     */
    @Test
    void exportsFieldsInOriginalOrder() throws Exception {
        assertThat(keys(importAndExport(ConsulFiles.archive("plain")))).isEqualTo(keys(ConsulFiles.archive("plain")));
    }

    /**
     * Returns the field names of the first row of each type, in file order. The types in {@code SERVER_GENERATED_TYPES}
     * are omitted.
     */
    private static Map<String, List<String>> keys(Path archive) throws IOException {
        var keys = new TreeMap<String, List<String>>();
        StateFile.read(new ByteArrayInputStream(ConsulFiles.state(archive)), (type, value, bytes) -> {
            if (!SERVER_GENERATED_TYPES.contains(MessageType.of(type))) {
                List<String> names = new ArrayList<>();
                value.propertyNames().forEach(names::add);
                keys.putIfAbsent(MessageType.title(type), names);
            }
        });
        return keys;
    }

    /** The registry's rows have fields that Consul does not know. The export must omit them. */
    @Test
    void exportsOnlyFieldsThatConsulKnows() throws Exception {
        byte[] registrySnapshot;
        try (var test = new TestServer(dir)) {
            ConsulFiles.restore(test, ConsulFiles.convert(ConsulFiles.archive("plain")));
            test.register(
                    "{\"Node\":\"here\",\"Address\":\"10.0.0.1\",\"Check\":{\"CheckID\":\"c\",\"Status\":\"passing\"}}");
            registrySnapshot = ConsulFiles.save(test);
        }
        Path file = dir.resolve("exported.snap");
        ConsulExport.write(new ByteArrayInputStream(registrySnapshot), file);
        assertThat(checkFieldNames(file)).isEqualTo(checkFieldNames(ConsulFiles.archive("plain")));
    }

    private static Set<String> checkFieldNames(Path archive) throws IOException {
        var names = new TreeSet<String>();
        StateFile.read(
                new ByteArrayInputStream(ConsulFiles.state(archive)),
                (type, value, bytes) -> value.path("Check").propertyNames().forEach(names::add));
        return names;
    }

    @Test
    void exportsCompleteArchiveAndRemovesTemporaryFiles() throws Exception {
        Path file = importAndExport(ConsulFiles.archive("plain"));
        ConsulState read = ConsulState.open(file);
        assertThat(read.meta().version()).isEqualTo(1);
        assertThat(read.meta().json().path("Size").longValue()).isEqualTo(ConsulFiles.state(file).length);
        assertThat(dir).isDirectoryNotContaining("glob:**.rows");
        List<JsonNode> lines = new ArrayList<>();
        read.decode(lines::add);
        assertThat(lines).hasSizeGreaterThan(330);
    }

    @Test
    void exportsIntegersBeyond64BitsAsFiniteDoubles() throws Exception {
        BigInteger max = BigInteger.TWO.pow(64).subtract(BigInteger.ONE);
        BigInteger min = BigInteger.valueOf(Long.MIN_VALUE);
        var numbers = List.of(max, min, max.add(BigInteger.ONE), min.subtract(BigInteger.ONE), BigInteger.TEN.pow(400));
        Path file = dir.resolve("exported.snap");
        try (var test = new TestServer(dir)) {
            test.register("""
                    {"Node": "n1", "Address": "10.0.0.1",
                     "Service": {"Service": "web", "Proxy": {"Config": {"n": %s}}}}
                    """.formatted(numbers));
            ConsulExport.write(new ByteArrayInputStream(ConsulFiles.save(test)), file);
        }

        List<Number> exported = new ArrayList<>();
        StateFile.read(
                new ByteArrayInputStream(ConsulFiles.state(file)),
                (_, row, _) -> row.at("/Service/Proxy/Config/n").forEach(n -> exported.add(n.numberValue())));
        assertThat(exported).containsExactly(max, Long.MIN_VALUE, 0x1p64, -0x1p63, Double.MAX_VALUE);
    }

    @Test
    void omitsAndReportsServiceMetadataThatConsulRejects() throws Exception {
        byte[] registrySnapshot;
        try (var test = new TestServer(dir)) {
            test.register("""
                    {"Node": "n1", "Address": "10.0.0.1", "Service": {"Service": "orders",
                     "Meta": {"a.b": "c", "fits": "%s", "url": "%s"}}}
                    """.formatted("x".repeat(512), "x".repeat(513)));
            registrySnapshot = ConsulFiles.save(test);
        }
        Path file = dir.resolve("exported.snap");

        assertThat(ConsulExport.write(new ByteArrayInputStream(registrySnapshot), file))
                .satisfiesExactly(
                        warning -> assertThat(warning).contains("\"a.b\" of service orders on node n1"),
                        warning -> assertThat(warning).contains("\"url\" of service orders on node n1"));

        var keys = new TreeSet<String>();
        StateFile.read(
                new ByteArrayInputStream(ConsulFiles.state(file)),
                (_, value, _) -> value.at("/Service/Meta").propertyNames().forEach(keys::add));
        assertThat(keys).containsExactly("fits");
    }
}
