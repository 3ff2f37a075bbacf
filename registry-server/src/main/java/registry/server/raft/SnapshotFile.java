package registry.server.raft;

import com.alipay.sofa.jraft.entity.RaftOutter.SnapshotMeta;
import com.google.protobuf.InvalidProtocolBufferException;
import java.io.BufferedInputStream;
import java.io.BufferedOutputStream;
import java.io.DataInputStream;
import java.io.DataOutputStream;
import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.nio.channels.Channels;
import java.nio.channels.FileChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.Arrays;
import java.util.Optional;
import java.util.zip.CRC32C;
import java.util.zip.CheckedInputStream;
import java.util.zip.CheckedOutputStream;
import org.apache.commons.io.input.BoundedInputStream;
import registry.common.util.ByteArrays;

/**
 * The file format of a Raft snapshot: a magic number, the metadata length, the metadata (last index, term and Raft
 * configuration), the state, and a CRC32C of all preceding bytes.
 */
public final class SnapshotFile {
    private static final byte[] MAGIC = {'r', 'e', 'g', 's', 'n', 'a', 'p', 1};
    private static final int CHECKSUM_BYTES = Integer.BYTES;
    private static final int MAX_META_BYTES = 1 << 20;
    private static final int BUFFER_BYTES = 1 << 16;

    private SnapshotFile() {}

    /**
     * Writes and syncs a snapshot file, and returns its size in bytes. The caller must rename the file and sync the
     * directory.
     */
    static long write(Path file, SnapshotMeta meta, StateMachine.Snapshot state) throws IOException {
        CRC32C checksum = new CRC32C();
        try (var channel = FileChannel.open(
                file, StandardOpenOption.CREATE, StandardOpenOption.WRITE, StandardOpenOption.TRUNCATE_EXISTING)) {
            OutputStream raw = Channels.newOutputStream(channel);
            DataOutputStream out = new DataOutputStream(
                    new BufferedOutputStream(new CheckedOutputStream(raw, checksum), BUFFER_BYTES));
            byte[] metaBytes = meta.toByteArray();
            out.write(MAGIC);
            out.writeInt(metaBytes.length);
            out.write(metaBytes);
            state.writeTo(out);
            out.flush();
            new DataOutputStream(raw).writeInt((int) checksum.getValue());
            channel.force(true);
            return channel.size();
        }
    }

    /**
     * Verifies the checksum of an entire file and returns its metadata.
     *
     * @throws IOException if the file is unreadable or damaged
     */
    static SnapshotMeta verify(Path file) throws IOException {
        CRC32C checksum = new CRC32C();
        try (InputStream in = Files.newInputStream(file)) {
            var covered = new CheckedInputStream(withoutChecksum(file, in), checksum);
            covered.transferTo(OutputStream.nullOutputStream());
            if (!Arrays.equals(in.readAllBytes(), ByteArrays.of((int) checksum.getValue()))) {
                throw new IOException("checksum mismatch");
            }
        }
        try (var in = new DataInputStream(new BufferedInputStream(Files.newInputStream(file)))) {
            return readMeta(in);
        }
    }

    /**
     * Returns whether a file starts with the magic number of a Raft snapshot. Returns false for an archive created by
     * {@code registry snapshot save}.
     */
    public static boolean isSnapshotFile(Path file) throws IOException {
        if (!Files.isRegularFile(file)) {
            return false;
        }
        try (InputStream in = Files.newInputStream(file)) {
            return Arrays.equals(in.readNBytes(MAGIC.length), MAGIC);
        }
    }

    /** Returns the newest valid snapshot in a data directory, or empty if there is none. */
    public static Optional<Path> newest(Path dataDir) throws IOException {
        Path dir = dataDir.resolve(RaftSnapshotStore.DIRECTORY);
        if (Files.isDirectory(dir)) {
            for (Path file : RaftSnapshotStore.files(dir)) {
                try {
                    verify(file);
                    return Optional.of(file);
                } catch (IOException damaged) {
                    // Try the next older snapshot.
                }
            }
        }
        return Optional.empty();
    }

    /** Verifies a snapshot file and then opens a stream of the state that it contains. */
    public static InputStream openVerified(Path file) throws IOException {
        verify(file);
        return openState(file);
    }

    /**
     * Opens a stream of the state in a snapshot file, without the metadata and the checksum. Does not verify the
     * checksum.
     */
    static InputStream openState(Path file) throws IOException {
        InputStream state = withoutChecksum(file, Files.newInputStream(file));
        InputStream in = new BufferedInputStream(state, BUFFER_BYTES);
        try {
            readMeta(new DataInputStream(in));
            return in;
        } catch (IOException e) {
            in.close();
            throw e;
        }
    }

    private static InputStream withoutChecksum(Path file, InputStream in) throws IOException {
        long length = Math.max(0, Files.size(file) - CHECKSUM_BYTES);
        return BoundedInputStream.builder()
                .setInputStream(in)
                .setMaxCount(length)
                .get();
    }

    private static SnapshotMeta readMeta(DataInputStream in) throws IOException {
        byte[] magic = in.readNBytes(MAGIC.length);
        if (!Arrays.equals(magic, MAGIC)) {
            throw new IOException("not a snapshot file, or an unsupported snapshot version");
        }
        int length = in.readInt();
        if (length < 0 || length > MAX_META_BYTES) {
            throw new IOException(
                    "invalid snapshot metadata length: %d bytes, expected 0 to %d".formatted(length, MAX_META_BYTES));
        }
        byte[] meta = in.readNBytes(length);
        try {
            return SnapshotMeta.parseFrom(meta);
        } catch (InvalidProtocolBufferException e) {
            throw new IOException("failed to parse snapshot metadata", e);
        }
    }
}
