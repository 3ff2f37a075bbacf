package registry.server.storage;

import static java.nio.charset.StandardCharsets.ISO_8859_1;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import java.io.ByteArrayOutputStream;
import java.io.FileOutputStream;
import java.io.IOException;
import java.io.OutputStream;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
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
 * Copies of the few rows that no other node has, in a file beside the database, so that damage to
 * the database does not lose them. A power cut may lose the copies written since the last {@link
 * #sync}. Thread-safe.
 *
 * <p>The file is a log: the last record of a row counts. A record is the length of the rest (4
 * bytes), the crc32c of what follows (4), the length of the name (4), the name, and the value. The
 * name is that of the family, a slash and the key. The length of the name is negative when the row
 * is gone.
 */
public final class RowBackups implements AutoCloseable {
    private static final Logger log = LoggerFactory.getLogger(RowBackups.class);

    private static final int HEAD = 8;

    /** The log is written anew when it is longer than twice its rows and this. */
    private static final long MAX_GROWTH = 1 << 20;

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

    /** Keeps a copy of the row; without a value the row is gone, and its copy goes too. */
    public void keep(String family, byte[] key, byte @Nullable [] value) {
        keep(name(family, key), value);
    }

    private synchronized void keep(String name, byte @Nullable [] value) {
        try {
            OutputStream to = out == null || size > maxSize ? open() : out;
            byte[] record = record(name, value);
            to.write(record);
            size += record.length;
        } catch (IOException e) {
            log.warn("a copy of a row can't be kept: file={} error={}", file, e);
            // The next one finds a part of a record, and writes the log anew.
            close();
        }
    }

    /** Makes all copies written so far durable. Logs a failure, because copies are optional. */
    public synchronized void sync() {
        if (out == null) {
            return;
        }
        try {
            out.getFD().sync();
            DurableFiles.syncDirectory(directory);
            DurableFiles.syncDirectory(dataDir);
        } catch (IOException e) {
            log.warn("failed to sync row copies: file={} error={}", file, e.toString());
        }
    }

    /** Makes the copies of a family equal to these rows, after a crash. */
    public synchronized void keepOnly(String family, List<Row> rows) {
        Map<String, byte[]> others = new LinkedHashMap<>();
        try {
            readInto(others);
        } catch (IOException e) {
            log.warn("copies of rows can't be read: directory={} error={}", directory, e);
        }
        for (Row row : rows) {
            String name = name(family, row.key());
            if (!Arrays.equals(others.remove(name), row.value())) {
                keep(name, row.value());
            }
        }
        for (String name : others.keySet()) {
            if (name.startsWith(family + "/")) {
                keep(name, null);
            }
        }
    }

    /** All copies that are whole. */
    public List<Row> read() throws IOException {
        Map<String, byte[]> copies = new LinkedHashMap<>();
        readInto(copies);
        List<Row> rows = new ArrayList<>();
        copies.forEach((name, value) -> {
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
        Map<String, byte[]> copies = new LinkedHashMap<>();
        boolean usable = readInto(copies);
        var content = new ByteArrayOutputStream();
        copies.forEach((name, value) -> content.writeBytes(record(name, value)));
        size = Files.exists(file) ? Files.size(file) : 0;
        maxSize = 2L * content.size() + MAX_GROWTH;
        if (!usable || size > maxSize) {
            DurableFiles.replace(file, content.toByteArray());
            size = content.size();
        }
        out = new FileOutputStream(file.toFile(), true);
        return out;
    }

    /** Answers whether the log can be continued as it is. */
    private boolean readInto(Map<String, byte[]> copies) throws IOException {
        boolean usable = true;
        ByteBuffer in =
                ByteBuffer.wrap(Files.exists(file) ? Files.readAllBytes(file) : new byte[0]);
        while (in.hasRemaining()) {
            int length = in.remaining() < Integer.BYTES ? -1 : in.getInt();
            boolean whole = length >= HEAD && length <= in.remaining();
            int rest = whole ? length : in.remaining();
            usable &= take(in.slice(in.position(), rest), copies);
            in.position(in.position() + rest);
        }
        return usable;
    }

    /** Takes up one record without its length; false when it is damaged. */
    private boolean take(ByteBuffer in, Map<String, byte[]> copies) {
        if (in.remaining() < HEAD || in.getInt() != checksum(in.slice())) {
            log.warn("a copy of a row is damaged and not used: file={}", file);
            return false;
        }
        int length = in.getInt();
        byte[] name = new byte[Math.abs(length)];
        in.get(name);
        if (length < 0) {
            copies.remove(new String(name, ISO_8859_1));
        } else {
            copies.put(new String(name, ISO_8859_1), ByteArrays.rest(in));
        }
        return true;
    }

    private static String name(String family, byte[] key) {
        return family + "/" + new String(key, ISO_8859_1);
    }

    private static byte[] record(String name, byte @Nullable [] value) {
        byte[] rest =
                ByteArrays.of(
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
