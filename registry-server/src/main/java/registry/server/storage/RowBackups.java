package registry.server.storage;

import static java.nio.charset.StandardCharsets.ISO_8859_1;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import java.io.ByteArrayOutputStream;
import java.io.FileOutputStream;
import java.io.IOException;
import java.io.OutputStream;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.zip.CRC32C;
import org.apache.commons.io.IOUtils;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import registry.common.os.DurableFiles;
import registry.common.os.PrivateFiles;
import registry.common.util.ByteArrays;

/**
 * Backups of the few rows that cannot be restored from another node. The backups are stored in a separate file, so that
 * they survive damage to the database. A power failure may lose the backups written since the last {@link #sync}. This
 * class is thread-safe.
 *
 * <p>The file is an append-only log in which the last record of a row wins. A record consists of the length of the
 * remainder (4 bytes), a CRC32C of the following fields (4 bytes), the name length (4 bytes), the name and the value.
 * The name is {@code family/key}. A negative name length marks a deleted row.
 */
public final class RowBackups implements AutoCloseable {
    private static final Logger log = LoggerFactory.getLogger(RowBackups.class);

    private static final int HEADER_BYTES = 8;

    /**
     * The extra space allowed before compaction. The file is compacted when it exceeds twice the size of its live rows
     * by more than this number of bytes.
     */
    private static final long COMPACTION_SLACK_BYTES = 1 << 20;

    public record Row(String family, byte[] key, byte[] value) {}

    private final Path dataDir;
    private final Path directory;
    private final Path file;

    @GuardedBy("this")
    private @Nullable FileOutputStream out;

    @GuardedBy("this")
    private long size;

    @GuardedBy("this")
    private long maxSize;

    public RowBackups(Path dataDir) {
        this.dataDir = dataDir;
        this.directory = dataDir.resolve("rows");
        this.file = directory.resolve("local-rows");
    }

    /** Backs up a row, or deletes its backup if the value is null. A failure is logged and not thrown. */
    public void put(String family, byte[] key, byte @Nullable [] value) {
        put(name(family, key), value);
    }

    private synchronized void put(String name, byte @Nullable [] value) {
        try {
            OutputStream stream = out == null || size > maxSize ? open() : out;
            byte[] record = record(name, value);
            stream.write(record);
            size += record.length;
        } catch (IOException e) {
            log.warn("failed to write backup of local database rows: file={} error=\"{}\"", file, e.toString());
            // The failed write may have left a partial record. Close the file, so that the next
            // write reopens it and removes any such record.
            close();
        }
    }

    /** Makes the backups written so far durable. Backups are best effort: a failure is only logged. */
    public synchronized void sync() {
        if (Files.notExists(file)) {
            return;
        }
        // Open a separate channel, because a failed write may have closed the output stream. The
        // records written before that failure still need to be synced.
        try (var channel = FileChannel.open(file, StandardOpenOption.WRITE)) {
            channel.force(true);
            DurableFiles.syncDirectory(directory);
            DurableFiles.syncDirectory(dataDir);
        } catch (IOException e) {
            log.warn("failed to sync backup of local database rows: file={} error=\"{}\"", file, e.toString());
        }
    }

    /**
     * Replaces the backups of a column family with the given rows. Used at startup, because a crash can leave the
     * backups out of date.
     */
    public synchronized void replaceAll(String family, List<Row> rows) {
        Map<String, byte[]> stale = new LinkedHashMap<>();
        try {
            readInto(stale);
        } catch (IOException e) {
            log.warn("failed to read backup of local database rows: file={} error=\"{}\"", file, e.toString());
        }
        for (Row row : rows) {
            String name = name(family, row.key());
            if (!Arrays.equals(stale.remove(name), row.value())) {
                put(name, row.value());
            }
        }
        for (String name : stale.keySet()) {
            if (name.startsWith(family + "/")) {
                put(name, null);
            }
        }
    }

    /**
     * Returns the row backups. Damaged records are skipped. If the length prefix of a record is damaged, the records
     * after it may be lost too.
     */
    public List<Row> read() throws IOException {
        Map<String, byte[]> backups = new LinkedHashMap<>();
        readInto(backups);
        List<Row> rows = new ArrayList<>();
        backups.forEach((name, value) -> {
            int slash = name.indexOf('/');
            byte[] key = name.substring(slash + 1).getBytes(ISO_8859_1);
            rows.add(new Row(name.substring(0, slash), key, value));
        });
        return rows;
    }

    @GuardedBy("this")
    private OutputStream open() throws IOException {
        close();
        PrivateFiles.createDirectory(directory);
        Map<String, byte[]> backups = new LinkedHashMap<>();
        boolean usable = readInto(backups);
        var content = new ByteArrayOutputStream();
        backups.forEach((name, value) -> content.writeBytes(record(name, value)));
        size = Files.exists(file) ? Files.size(file) : 0;
        maxSize = 2L * content.size() + COMPACTION_SLACK_BYTES;
        if (!usable || size > maxSize) {
            DurableFiles.replace(file, content.toByteArray());
            size = content.size();
        }
        out = new FileOutputStream(file.toFile(), true);
        return out;
    }

    /**
     * Reads the records into the map and skips damaged ones. Returns false if any record is damaged. In that case, the
     * file must be rewritten before more records are appended.
     */
    private boolean readInto(Map<String, byte[]> backups) throws IOException {
        boolean usable = true;
        ByteBuffer in = ByteBuffer.wrap(Files.exists(file) ? Files.readAllBytes(file) : new byte[0]);
        while (in.hasRemaining()) {
            int length = in.remaining() < Integer.BYTES ? -1 : in.getInt();
            boolean complete = length >= HEADER_BYTES && length <= in.remaining();
            int rest = complete ? length : in.remaining();
            usable &= readRecord(in.slice(in.position(), rest), backups);
            in.position(in.position() + rest);
        }
        return usable;
    }

    /** Applies one record, without its length prefix, to the map. Returns false if the record is damaged. */
    private boolean readRecord(ByteBuffer in, Map<String, byte[]> backups) {
        if (in.remaining() < HEADER_BYTES || in.getInt() != checksum(in.slice())) {
            log.warn("skipping damaged record in the backup of local database rows: file={}", file);
            return false;
        }
        int length = in.getInt();
        byte[] name = new byte[Math.abs(length)];
        in.get(name);
        if (length < 0) {
            backups.remove(new String(name, ISO_8859_1));
        } else {
            backups.put(new String(name, ISO_8859_1), ByteArrays.readRemaining(in));
        }
        return true;
    }

    private static String name(String family, byte[] key) {
        return family + "/" + new String(key, ISO_8859_1);
    }

    private static byte[] record(String name, byte @Nullable [] value) {
        byte[] rest = ByteArrays.of(
                value == null ? -name.length() : name.length(),
                name.getBytes(ISO_8859_1),
                value == null ? ByteArrays.NONE : value);
        return ByteArrays.of(Integer.BYTES + rest.length, checksum(ByteBuffer.wrap(rest)), rest);
    }

    private static int checksum(ByteBuffer bytes) {
        var crc = new CRC32C();
        crc.update(bytes);
        return (int) crc.getValue();
    }

    @Override
    public synchronized void close() {
        IOUtils.closeQuietly(out);
        out = null;
    }
}
