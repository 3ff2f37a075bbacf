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
 * One snapshot in one file: magic, length of the metadata, the metadata (last index, members), the
 * state, and the crc32c of everything before it.
 */
public final class SnapshotFile {
    private static final byte[] MAGIC = {'r', 'e', 'g', 's', 'n', 'a', 'p', 1};
    private static final int CHECKSUM_BYTES = Integer.BYTES;
    private static final int MAX_META_BYTES = 1 << 20;
    private static final int BUFFER_BYTES = 1 << 16;

    private SnapshotFile() {}

    /**
     * Writes and syncs the file; the caller renames it and syncs the directory. Returns its length.
     */
    static long write(Path file, SnapshotMeta meta, StateMachine.Snapshot state)
            throws IOException {
        CRC32C checksum = new CRC32C();
        try (var channel =
                FileChannel.open(
                        file,
                        StandardOpenOption.CREATE,
                        StandardOpenOption.WRITE,
                        StandardOpenOption.TRUNCATE_EXISTING)) {
            OutputStream raw = Channels.newOutputStream(channel);
            DataOutputStream out =
                    new DataOutputStream(
                            new BufferedOutputStream(
                                    new CheckedOutputStream(raw, checksum), BUFFER_BYTES));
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
     * The metadata of a file, after every byte was read and verified.
     *
     * @throws IOException with what is wrong with the file
     */
    static SnapshotMeta verify(Path file) throws IOException {
        CRC32C checksum = new CRC32C();
        try (InputStream in = Files.newInputStream(file)) {
            var covered = new CheckedInputStream(withoutChecksum(file, in), checksum);
            covered.transferTo(OutputStream.nullOutputStream());
            if (!Arrays.equals(in.readAllBytes(), ByteArrays.of((int) checksum.getValue()))) {
                throw new IOException("its checksum does not hold");
            }
        }
        try (var in = new DataInputStream(new BufferedInputStream(Files.newInputStream(file)))) {
            return readMeta(in);
        }
    }

    /** Whether this is a server's own snapshot, and no archive for users. */
    public static boolean isAt(Path file) throws IOException {
        if (!Files.isRegularFile(file)) {
            return false;
        }
        try (InputStream in = Files.newInputStream(file)) {
            return Arrays.equals(in.readNBytes(MAGIC.length), MAGIC);
        }
    }

    /** The newest whole snapshot of the server that uses, or has used, a data directory. */
    public static Optional<Path> newest(Path dataDir) throws IOException {
        Path dir = dataDir.resolve(RaftSnapshotStore.DIRECTORY);
        if (Files.isDirectory(dir)) {
            for (Path file : RaftSnapshotStore.files(dir)) {
                try {
                    verify(file);
                    return Optional.of(file);
                } catch (IOException damaged) {
                    // An older one may do.
                }
            }
        }
        return Optional.empty();
    }

    /** Reads the state in a file once all of the file was read and found good. */
    public static InputStream openVerified(Path file) throws IOException {
        verify(file);
        return openState(file);
    }

    /** The state in a file, positioned behind the meta data; ends where the state ends. */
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
        return BoundedInputStream.builder().setInputStream(in).setMaxCount(length).get();
    }

    private static SnapshotMeta readMeta(DataInputStream in) throws IOException {
        byte[] magic = in.readNBytes(MAGIC.length);
        if (!Arrays.equals(magic, MAGIC)) {
            throw new IOException("it is not a snapshot of a version that this program reads");
        }
        int length = in.readInt();
        if (length < 0 || length > MAX_META_BYTES) {
            throw new IOException("its meta data would be " + length + " bytes long");
        }
        byte[] meta = in.readNBytes(length);
        try {
            return SnapshotMeta.parseFrom(meta);
        } catch (InvalidProtocolBufferException e) {
            throw new IOException("its meta data can't be read", e);
        }
    }
}
