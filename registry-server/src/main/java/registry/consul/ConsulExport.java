package registry.consul;

import java.io.BufferedOutputStream;
import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.math.BigInteger;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.DigestOutputStream;
import java.security.MessageDigest;
import java.time.Instant;
import java.util.ArrayList;
import java.util.HexFormat;
import java.util.List;
import java.util.Map;
import java.util.function.Consumer;
import java.util.zip.GZIPOutputStream;
import org.apache.commons.compress.archivers.tar.TarArchiveEntry;
import org.apache.commons.compress.archivers.tar.TarArchiveOutputStream;
import org.apache.commons.io.function.IOBiConsumer;
import org.jspecify.annotations.Nullable;
import org.msgpack.core.MessagePack;
import org.msgpack.core.MessagePacker;
import registry.api.json.Json;
import registry.common.os.PrivateFiles;
import registry.common.util.Sha256;
import registry.server.fsm.Fsm;
import registry.server.snapshot.ArchiveInfo;
import registry.server.snapshot.SnapshotArchive;
import registry.server.state.State;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.node.JsonNodeFactory;

/** Converts the registry's snapshots to snapshots that Consul 1.9.8 and later can restore. */
public final class ConsulExport {
    private static final byte EMPTY_MSGPACK_ARRAY = MessagePack.Code.FIXARRAY_PREFIX;

    private ConsulExport() {}

    /**
     * Reads a registry snapshot from {@code archive}, and writes it to {@code target} in the format of {@code consul
     * snapshot save}.
     *
     * @return the warnings of {@link ExportAdapter}
     */
    public static List<String> write(InputStream archive, Path target) throws IOException {
        SnapshotArchive.Saved saved = SnapshotArchive.read(archive, Fsm.TABLES);
        List<String> warnings = new ArrayList<>();
        State state = ExportAdapter.adapt(saved.state(), warnings::add);
        Path rows = Path.of(target + ".rows");
        try {
            MessageDigest digest = Sha256.newDigest();
            try (OutputStream out =
                    new DigestOutputStream(new BufferedOutputStream(PrivateFiles.create(rows), 1 << 16), digest)) {
                writeState(state, out);
            }
            byte[] meta = Json.write(meta(saved.info(), Files.size(rows)));
            String sums = "%s  %s\n%s  %s\n"
                    .formatted(
                            hex(Sha256.newDigest().digest(meta)),
                            ConsulArchive.META,
                            hex(digest.digest()),
                            ConsulArchive.STATE);
            try (var tar = new TarArchiveOutputStream(new GZIPOutputStream(PrivateFiles.create(target), 1 << 16))) {
                // The ustar header cannot express a size of 8 GiB or more.
                tar.setBigNumberMode(TarArchiveOutputStream.BIGNUMBER_POSIX);
                add(tar, ConsulArchive.META, meta);
                tar.putArchiveEntry(entry(ConsulArchive.STATE, Files.size(rows)));
                Files.copy(rows, tar);
                tar.closeArchiveEntry();
                add(tar, ConsulArchive.SUMS, sums.getBytes(StandardCharsets.US_ASCII));
            }
        } finally {
            Files.deleteIfExists(rows);
        }
        return warnings;
    }

    private static void add(TarArchiveOutputStream tar, String name, byte[] content) throws IOException {
        tar.putArchiveEntry(entry(name, content.length));
        tar.write(content);
        tar.closeArchiveEntry();
    }

    private static TarArchiveEntry entry(String name, long size) {
        var entry = new TarArchiveEntry(name);
        entry.setSize(size);
        entry.setMode(0600);
        // Use whole seconds, because a fractional modification time would add a pax extended header to the archive.
        entry.setModTime(Instant.now().getEpochSecond() * 1000);
        return entry;
    }

    private static String hex(byte[] digest) {
        return HexFormat.of().formatHex(digest);
    }

    /**
     * Returns the content of meta.json. It lists no servers, because a restore keeps the target cluster's Raft
     * configuration.
     */
    private static JsonNode meta(ArchiveInfo info, long size) {
        var meta = JsonNodeFactory.instance
                .objectNode()
                .put("Version", SnapshotMeta.VERSION)
                .put("ID", info.id())
                .put("Index", info.index())
                .put("Term", info.term())
                .put("Peers", new byte[] {EMPTY_MSGPACK_ARRAY});
        meta.putObject("Configuration").putArray("Servers");
        return meta.put("ConfigurationIndex", 0).put("Size", size);
    }

    /**
     * Converts a registry snapshot to Consul's rows, and passes the header and each row to {@code lines}. The output
     * has the same format as the output of {@link ConsulState#decode}.
     */
    public static void decode(InputStream archive, Consumer<JsonNode> lines) throws IOException {
        SnapshotArchive.Saved saved = SnapshotArchive.read(archive, Fsm.TABLES);
        lines.accept(ConsulState.line("SnapshotHeader", meta(saved.info(), 0)));
        IOBiConsumer<MessageType, Object> sink = (type, value) -> {
            String title = MessageType.title(type.ordinal());
            lines.accept(ConsulState.line(title, Json.mapper().valueToTree(value)));
        };
        new SnapshotExporter(saved.state(), sink).write();
    }

    static void writeState(State state, OutputStream stream) throws IOException {
        // Do not use MessagePack's str 8 format, because Consul's encoder does not use it either.
        MessagePacker out =
                new MessagePack.PackerConfig().withStr8FormatSupport(false).newPacker(stream);
        pack(out, Map.of("LastIndex", state.index()));
        IOBiConsumer<MessageType, Object> sink = (type, value) -> {
            out.packInt(type.ordinal());
            pack(out, value);
        };
        new SnapshotExporter(state, sink).write();
        out.flush();
    }

    /**
     * Packs an integer beyond 64 bits as a double, which is how Consul stores the numbers of free-form JSON. The double
     * is finite, because Consul could not encode it as JSON otherwise.
     */
    private static void packInteger(MessagePacker out, BigInteger number) throws IOException {
        if (number.bitLength() <= (number.signum() < 0 ? Long.SIZE - 1 : Long.SIZE)) {
            out.packBigInteger(number);
        } else {
            out.packDouble(Math.clamp(number.doubleValue(), -Double.MAX_VALUE, Double.MAX_VALUE));
        }
    }

    static void pack(MessagePacker out, @Nullable Object value) throws IOException {
        switch (value) {
            case null -> out.packNil();
            case Boolean flag -> out.packBoolean(flag);
            case BigInteger number -> packInteger(out, number);
            case Double number -> out.packDouble(number);
            case Number number -> out.packLong(number.longValue());
            case String text -> pack(out, text.getBytes(StandardCharsets.UTF_8));
            case byte[] bytes -> {
                out.packRawStringHeader(bytes.length);
                out.writePayload(bytes);
            }
            case List<?> list -> {
                out.packArrayHeader(list.size());
                for (Object each : list) {
                    pack(out, each);
                }
            }
            case Map<?, ?> map -> {
                out.packMapHeader(map.size());
                for (Map.Entry<?, ?> each : map.entrySet()) {
                    pack(out, each.getKey());
                    pack(out, each.getValue());
                }
            }
            default -> throw new IllegalArgumentException(value.getClass().getName());
        }
    }
}
