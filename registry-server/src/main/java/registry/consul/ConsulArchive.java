package registry.consul;

import java.io.BufferedInputStream;
import java.io.EOFException;
import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.DigestInputStream;
import java.security.MessageDigest;
import java.util.HashMap;
import java.util.HexFormat;
import java.util.Map;
import java.util.zip.GZIPInputStream;
import java.util.zip.ZipException;
import org.apache.commons.compress.archivers.tar.TarArchiveEntry;
import org.apache.commons.compress.archivers.tar.TarArchiveInputStream;
import org.apache.commons.compress.archivers.tar.TarConstants;
import registry.common.util.Sha256;

/**
 * An archive from {@code consul snapshot save}: a gzipped tar file of {@code meta.json}, {@code state.bin} and
 * {@code SHA256SUMS}.
 */
record ConsulArchive(Path file, SnapshotMeta meta, long bytes) implements ConsulState {
    static final String META = "meta.json";
    static final String STATE = "state.bin";
    static final String SUMS = "SHA256SUMS";

    private static final int MAX_SMALL_FILE_BYTES = 1 << 20;

    /**
     * Returns whether the file is a gzipped tar file. This check distinguishes Consul's snapshots from the registry's
     * own snapshots, which use a different format.
     */
    static boolean isArchive(Path file) throws IOException {
        try (InputStream in = unzip(file)) {
            byte[] header = in.readNBytes(TarConstants.DEFAULT_RCDSIZE);
            return TarArchiveInputStream.matches(header, header.length);
        } catch (ZipException | EOFException e) {
            return false;
        }
    }

    /** Reads the whole archive and verifies its checksums. */
    static ConsulArchive verify(Path file) throws IOException {
        Map<String, String> sums = new HashMap<>();
        Map<String, byte[]> smallFiles = new HashMap<>();
        long stateBytes = 0;
        try (InputStream in = unzip(file)) {
            var tar = new TarArchiveInputStream(in);
            try {
                for (TarArchiveEntry entry; (entry = tar.getNextEntry()) != null; ) {
                    String name = entry.getName();
                    MessageDigest digest = Sha256.newDigest();
                    var content = new DigestInputStream(tar, digest);
                    switch (name) {
                        case META, SUMS -> smallFiles.put(name, readSmallFile(content, name, entry.getSize()));
                        case STATE -> stateBytes = content.transferTo(OutputStream.nullOutputStream());
                        default ->
                            throw new IOException(
                                    "not a Consul snapshot: unexpected file \"%s\" in the archive".formatted(name));
                    }
                    sums.put(name, HexFormat.of().formatHex(digest.digest()));
                }
            } finally {
                // Read to the end to verify the gzip checksum. A checksum error replaces any error
                // about the content, because it is the root cause.
                in.transferTo(OutputStream.nullOutputStream());
            }
        } catch (EOFException e) {
            throw new IOException("the Consul snapshot is truncated: unexpected EOF", e);
        } catch (ZipException e) {
            throw new IOException("the Consul snapshot is corrupt: " + e.getMessage(), e);
        }
        verifyChecksums(new String(required(smallFiles, SUMS), StandardCharsets.UTF_8), sums);
        return new ConsulArchive(file, SnapshotMeta.of(required(smallFiles, META)), stateBytes);
    }

    private static <T> T required(Map<String, T> found, String name) throws IOException {
        T value = found.get(name);
        if (value == null) {
            throw new IOException("not a Consul snapshot: the archive has no " + name);
        }
        return value;
    }

    private static byte[] readSmallFile(InputStream content, String name, long size) throws IOException {
        if (size > MAX_SMALL_FILE_BYTES) {
            throw new IOException("not a Consul snapshot: %s is %d bytes, but the limit is %d"
                    .formatted(name, size, MAX_SMALL_FILE_BYTES));
        }
        return content.readAllBytes();
    }

    /**
     * Compares the computed checksums with those in {@code SHA256SUMS}, which has one {@code HEX NAME} line per file.
     */
    private static void verifyChecksums(String expected, Map<String, String> sums) throws IOException {
        Map<String, String> listed = new HashMap<>();
        expected.lines()
                .map(line -> line.strip().split("\\s+", 2))
                .filter(words -> words.length == 2)
                .forEach(words -> listed.put(words[1], words[0]));
        for (String name : new String[] {META, STATE}) {
            if (!required(sums, name).equalsIgnoreCase(listed.get(name))) {
                throw new IOException(
                        "the Consul snapshot is corrupt: the checksum of %s does not match".formatted(name));
            }
        }
    }

    @Override
    public void rows(StateFile.Visitor visitor) throws IOException {
        try (var tar = new TarArchiveInputStream(unzip(file))) {
            for (TarArchiveEntry entry; (entry = tar.getNextEntry()) != null; ) {
                if (entry.getName().equals(STATE)) {
                    StateFile.read(tar, visitor);
                }
            }
        }
    }

    private static InputStream unzip(Path file) throws IOException {
        InputStream in = Files.newInputStream(file);
        try {
            return new BufferedInputStream(new GZIPInputStream(in, 1 << 16), 1 << 16);
        } catch (IOException | RuntimeException e) {
            in.close();
            throw e;
        }
    }
}
