package registry.server.snapshot;

import java.io.BufferedInputStream;
import java.io.DataInputStream;
import java.io.DataOutputStream;
import java.io.EOFException;
import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.io.UncheckedIOException;
import java.security.DigestInputStream;
import java.security.DigestOutputStream;
import java.security.MessageDigest;
import java.util.Arrays;
import java.util.List;
import java.util.zip.Deflater;
import java.util.zip.GZIPInputStream;
import java.util.zip.GZIPOutputStream;
import java.util.zip.ZipException;
import org.apache.commons.io.function.IOBiFunction;
import registry.api.json.Json;
import registry.common.util.Sha256;
import registry.server.acl.AclTables;
import registry.server.kv.KvTable;
import registry.server.state.Deterministic;
import registry.server.state.State;
import registry.server.state.StateCodec;
import registry.server.state.TableDef;
import registry.server.state.Tx;

/**
 * The file format of the snapshots that users save. It is a gzip stream of a magic number, the version, the metadata
 * (length and JSON), the restorable tables, and the SHA-256 of all preceding bytes. Archives are written and read as
 * streams.
 *
 * <p>An archive includes the cluster time of its state, so the remaining time of each deadline can be computed in any
 * cluster that restores it.
 */
@Deterministic
public final class SnapshotArchive {
    /** The format version that this build writes, and the only one that it reads. */
    public static final int VERSION = 1;

    private static final byte[] MAGIC = {'r', 'e', 'g', 'a', 'r', 'c', 'h', '\n'};
    private static final int BUFFER_BYTES = 1 << 16;
    private static final int GZIP_HEADER_BYTES = 10;
    private static final int MAX_INFO_BYTES = 1 << 16;

    private SnapshotArchive() {}

    /** The metadata and table sizes of a verified archive. */
    public record Contents(ArchiveInfo info, List<StateCodec.Size> tables) {}

    /**
     * Writes an archive of the state. Tables in {@code tables} that are not restorable are omitted. Does not close
     * {@code out}.
     */
    public static void write(ArchiveInfo info, State state, List<TableDef<?>> tables, OutputStream out)
            throws IOException {
        MessageDigest digest = Sha256.newDigest();
        var zipped = new GZIPOutputStream(out, BUFFER_BYTES) {
            {
                def.setLevel(Deflater.BEST_SPEED);
            }
        };
        var data = new DataOutputStream(new DigestOutputStream(zipped, digest));
        data.write(MAGIC);
        data.writeInt(VERSION);
        byte[] json = Json.write(info);
        data.writeInt(json.length);
        data.write(json);
        restorableCodec(tables).write(state, data);
        data.flush();
        zipped.write(digest.digest());
        zipped.finish();
        out.flush();
    }

    private static StateCodec restorableCodec(List<TableDef<?>> tables) {
        return new StateCodec(tables.stream().filter(TableDef::isRestorable).toList());
    }

    /**
     * Reads only the metadata, without verifying the archive. Closes the stream.
     *
     * @throws IOException if the metadata is invalid
     */
    public static ArchiveInfo readInfo(InputStream archive) throws IOException {
        try (var in = new DataInputStream(new GZIPInputStream(archive))) {
            return info(in);
        } catch (UncheckedIOException | IllegalArgumentException e) {
            throw new IOException("failed to read snapshot: " + e.getMessage(), e);
        }
    }

    /**
     * Verifies an archive's checksum and returns its summary, without decoding its rows.
     *
     * @throws IOException if the archive is invalid
     */
    public static Contents inspect(InputStream archive) throws IOException {
        return open(archive, (info, in) -> new Contents(info, StateCodec.sizes(in)));
    }

    /**
     * Verifies an archive like {@link #inspect}, and also decodes its rows, one at a time.
     *
     * @throws IOException if the archive is invalid, or requires a feature level above {@code maxFeatureLevel}
     */
    public static Contents verify(InputStream archive, List<TableDef<?>> tables, int maxFeatureLevel)
            throws IOException {
        StateCodec codec = restorableCodec(tables);
        return open(archive, (info, in) -> new Contents(info, codec.verify(in, maxFeatureLevel)));
    }

    /**
     * Verifies an archive and returns the feature level that it requires.
     *
     * @throws IOException if the archive is invalid
     */
    static int featureLevel(InputStream archive) throws IOException {
        return open(archive, (_, in) -> StateCodec.featureLevel(in));
    }

    /**
     * Verifies an archive and returns whether its cluster {@linkplain AclTables#isUsed has used ACLs}.
     *
     * @throws IOException if the archive is invalid
     */
    static boolean usesAcls(InputStream archive) throws IOException {
        var codec = new StateCodec(List.of(AclTables.TOKENS, AclTables.POLICIES));
        return AclTables.isUsed(open(archive, (_, in) -> codec.readPartial(in)));
    }

    public record Saved(ArchiveInfo info, State state) {}

    /**
     * Reads an archive into memory.
     *
     * @throws IOException if the archive is invalid
     */
    public static Saved read(InputStream archive, List<TableDef<?>> tables) throws IOException {
        return open(
                archive, (info, in) -> new Saved(info, restorableCodec(tables).read(in)));
    }

    /**
     * Replaces the state with the content of an archive, as part of the transaction {@code tx}.
     *
     * @throws IOException if the archive is invalid
     */
    static void restore(InputStream archive, Tx tx) throws IOException {
        open(archive, (info, in) -> {
            tx.restore(in, KvTable::modifyIndexes);
            return info;
        });
    }

    private static <T> T open(InputStream archive, IOBiFunction<ArchiveInfo, InputStream, T> reader)
            throws IOException {
        var raw = new BufferedInputStream(archive, BUFFER_BYTES);
        raw.mark(GZIP_HEADER_BYTES);
        byte[] header = raw.readNBytes(GZIP_HEADER_BYTES);
        if (header.length < GZIP_HEADER_BYTES) {
            throw new IOException("failed to decompress snapshot: unexpected EOF");
        }
        if (header[0] != (byte) GZIPInputStream.GZIP_MAGIC) {
            throw new IOException("failed to decompress snapshot: gzip: invalid header");
        }
        raw.reset();
        try (var zipped = new GZIPInputStream(raw, BUFFER_BYTES)) {
            MessageDigest digest = Sha256.newDigest();
            var all = new BufferedInputStream(zipped, BUFFER_BYTES);
            var in = new DataInputStream(new DigestInputStream(all, digest));
            T result = reader.apply(info(in), in);
            byte[] expected = all.readNBytes(digest.getDigestLength());
            if (!Arrays.equals(digest.digest(), expected)) {
                throw new IOException("checksum mismatch");
            }
            if (all.read() >= 0) {
                throw new IOException("the archive contains unexpected data after the checksum");
            }
            return result;
        } catch (ZipException e) {
            throw new IOException("failed to decompress snapshot: gzip: invalid data", e);
        } catch (EOFException e) {
            throw new IOException("failed to decompress snapshot: unexpected EOF", e);
        } catch (IOException | UncheckedIOException | IllegalArgumentException e) {
            throw new IOException("failed to read snapshot: " + e.getMessage(), e);
        }
    }

    private static ArchiveInfo info(DataInputStream in) throws IOException {
        if (!Arrays.equals(in.readNBytes(MAGIC.length), MAGIC)) {
            throw new IOException("not a registry snapshot");
        }
        int version = in.readInt();
        if (version != VERSION) {
            throw new IOException("unsupported format version " + version + ", expected " + VERSION);
        }
        int length = in.readInt();
        if (length < 0 || length > MAX_INFO_BYTES) {
            throw new IOException("invalid metadata length: " + length + " bytes");
        }
        return Json.read(in.readNBytes(length), ArchiveInfo.class);
    }
}
