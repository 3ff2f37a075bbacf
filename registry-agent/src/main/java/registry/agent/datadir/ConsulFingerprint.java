package registry.agent.datadir;

import static java.nio.charset.StandardCharsets.UTF_8;
import static java.util.stream.Collectors.joining;

import java.io.IOException;
import java.io.OutputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.DigestOutputStream;
import java.security.MessageDigest;
import java.util.ArrayList;
import java.util.HexFormat;
import java.util.List;
import java.util.Optional;
import java.util.stream.Stream;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import registry.agent.config.ConfigException;
import registry.common.os.DurableFiles;
import registry.common.os.ShellWords;
import registry.common.util.Sha256;

/**
 * The checksums of Consul's Raft log in a server's data directory, in the format of sha256sum(1). They reveal that
 * Consul has run since registry first started there, in which case registry's data may be outdated. Every Consul server
 * writes to its log when it starts an election. File times would not do, because copying a directory changes them.
 *
 * <p>Deleting Consul's files does not count as a write.
 */
public final class ConsulFingerprint {
    private static final Logger log = LoggerFactory.getLogger(ConsulFingerprint.class);
    private static final String FILE = "consul-fingerprint";

    private ConsulFingerprint() {}

    /** Returns the reason and the remedies if a server must not start in the directory. Changes nothing. */
    public static Optional<String> error(Path dataDir) throws IOException {
        if (!applies(dataDir) || Files.readAllLines(dataDir.resolve(FILE)).containsAll(checksums(dataDir))) {
            return Optional.empty();
        }
        return Optional.of(("Consul has written to %s since registry last ran there, so registry's data may be "
                        + "outdated. To migrate Consul's current data, start Consul and complete the last step of "
                        + "docs/guides/roll-back-to-consul.md first. To continue with registry's data and discard "
                        + "Consul's writes, run: rm %s")
                .formatted(dataDir, ShellWords.argument(dataDir.resolve(FILE).toString())));
    }

    /**
     * Verifies the fingerprint, or records one if none applies. Call this before the database is created. An
     * inaccessible file is only logged, because a server that has its own data does not need Consul's files.
     *
     * @throws ConfigException if there is an {@link #error}
     */
    public static void verifyOrRecord(Path dataDir) {
        try {
            if (!applies(dataDir)) {
                String lines =
                        checksums(dataDir).stream().map(line -> line + "\n").collect(joining());
                DurableFiles.replace(dataDir.resolve(FILE), lines.getBytes(UTF_8));
                return;
            }
            error(dataDir).ifPresent(error -> {
                throw new ConfigException("Error starting agent: " + error);
            });
        } catch (IOException e) {
            log.warn("failed to check whether Consul has written to data_dir: error=\"{}\"", DurableFiles.explain(e));
        }
    }

    /** A fingerprint is obsolete if the next start imports Consul's data. */
    private static boolean applies(Path dataDir) throws IOException {
        return Files.exists(dataDir.resolve(FILE)) && ConsulMigration.keepsOwnData(dataDir);
    }

    private static List<String> checksums(Path dataDir) throws IOException {
        var files = new ArrayList<>(List.of(dataDir.resolve("raft/raft.db")));
        Path wal = dataDir.resolve("raft/wal");
        if (Files.isDirectory(wal)) {
            try (Stream<Path> segments = Files.list(wal)) {
                segments.sorted().forEach(files::add);
            }
        }
        var lines = new ArrayList<String>();
        for (Path file : files) {
            if (Files.isRegularFile(file)) {
                MessageDigest digest = Sha256.newDigest();
                Files.copy(file, new DigestOutputStream(OutputStream.nullOutputStream(), digest));
                lines.add(HexFormat.of().formatHex(digest.digest()) + "  " + dataDir.relativize(file));
            }
        }
        return lines;
    }
}
