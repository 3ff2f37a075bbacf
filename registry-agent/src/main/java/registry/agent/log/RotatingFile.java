package registry.agent.log;

import java.io.FileOutputStream;
import java.io.IOException;
import java.io.OutputStream;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.BasicFileAttributes;
import java.time.Duration;
import java.time.Instant;
import java.util.Comparator;
import java.util.List;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import registry.agent.config.AgentConfig.LogFile;
import registry.common.os.DurableFiles;
import registry.common.task.Clock;
import registry.common.util.FileTimes;

/**
 * A log file that is rotated by size and age. On rotation, {@code consul.log} is renamed to
 * {@code consul-NANOSECONDS.log}, using the current time, and the oldest files beyond the configured limit are deleted.
 * Each write must be one line. Source: Consul's documentation of {@code log_file}, {@code log_rotate_bytes},
 * {@code log_rotate_duration} and {@code log_rotate_max_files}.
 */
final class RotatingFile extends OutputStream {
    private static final Logger log = LoggerFactory.getLogger(RotatingFile.class);

    /** How far the time in a rotated file's name may be ahead of the clock. */
    private static final Duration MAX_NAME_LEAD = Duration.ofSeconds(1);

    private final Path file;
    private final LogFile config;
    private final Clock clock;
    private final String stem;
    private final String extension;
    private FileOutputStream out;
    private long length;
    private Instant created;
    private Instant renamedAt = Instant.EPOCH;
    private volatile boolean reopenRequested;

    /**
     * Opens the file for appending, creating it and its directory if necessary.
     *
     * @throws IOException if the file cannot be opened for writing
     */
    RotatingFile(LogFile config, Clock clock) throws IOException {
        this.file = path(config.path());
        this.config = config;
        this.clock = clock;
        String name = String.valueOf(file.getFileName());
        int dot = name.lastIndexOf('.');
        stem = name.substring(0, dot);
        extension = name.substring(dot);
        try {
            Files.createDirectories(file.resolveSibling(""));
            out = new FileOutputStream(file.toFile(), true);
        } catch (IOException e) {
            throw new IOException("failed to open log_file: " + DurableFiles.explain(e), e);
        }
        length = Files.size(file);
        // An existing file keeps its age across restarts.
        created = Files.readAttributes(file, BasicFileAttributes.class)
                .creationTime()
                .toInstant();
    }

    /**
     * Returns the file for a {@code log_file} setting. A path that ends with a slash means {@code consul.log} in that
     * directory, and {@code .log} is appended to a name without an extension.
     */
    static Path path(String logFile) {
        String path = logFile.endsWith("/") ? logFile + "consul" : logFile;
        return Path.of(path.lastIndexOf('.') > path.lastIndexOf('/') ? path : path + ".log")
                .toAbsolutePath();
    }

    /**
     * Requests that the file be reopened before the next write. Call this method after another process, such as
     * logrotate, has renamed the file.
     */
    void requestReopen() {
        reopenRequested = true;
    }

    @Override
    public void write(int b) throws IOException {
        write(new byte[] {(byte) b}, 0, 1);
    }

    @Override
    public void write(byte[] line, int offset, int count) throws IOException {
        Instant now = clock.now();
        if (now.isBefore(created)) {
            // The clock has been set back. If it is wrong, rotating now would make this file look like the oldest.
            created = now;
        }
        if (isRotationDue(now)) {
            rotate();
        }
        if (reopenRequested) {
            reopenRequested = false;
            reopen();
        }
        out.write(line, offset, count);
        length += count;
    }

    @Override
    public void close() throws IOException {
        out.close();
    }

    /** Reopens the file. If this fails, logging continues to the previously opened file. */
    private void reopen() throws IOException {
        try {
            var reopened = new FileOutputStream(file.toFile(), true);
            if (reopened.getChannel().size() == 0) {
                resetCounters();
            }
            out.close();
            out = reopened;
        } catch (IOException e) {
            log.error("failed to reopen log file: error=\"{}\"", DurableFiles.explain(e));
        }
    }

    private void resetCounters() {
        length = 0;
        created = clock.now();
    }

    private boolean isRotationDue(Instant now) {
        boolean isFull = config.rotateBytes() > 0 && length >= config.rotateBytes();
        return isFull || !now.isBefore(created.plus(config.rotateDuration()));
    }

    private void rotate() {
        reopenRequested = true;
        // Reset the size and age first, so that they are also reset if the rotation fails.
        // Otherwise logging the failure would trigger another rotation.
        resetCounters();
        renamedAt = nextNameTime(renamedAt, /* now= */ created);
        int maxFiles = config.rotateMaxFiles();
        try {
            if (maxFiles < 0) {
                Files.deleteIfExists(file);
                deleteOldest(/* keep= */ 0);
                return;
            }
            Files.move(file, file.resolveSibling("%s-%019d%s".formatted(stem, nanos(renamedAt), extension)));
            boolean isLimited = maxFiles > 0;
            if (isLimited) {
                deleteOldest(maxFiles);
            }
        } catch (IOException | UncheckedIOException e) {
            log.error("failed to rotate log file: error=\"{}\"", DurableFiles.explain(e));
        }
    }

    /** Returns a time that keeps the names distinct and in order, unless that would carry a wrong time forward. */
    private static Instant nextNameTime(Instant previous, Instant now) {
        boolean isSlightlyBehind =
                !now.isAfter(previous) && now.plus(MAX_NAME_LEAD).isAfter(previous);
        return isSlightlyBehind ? previous.plusNanos(1) : now;
    }

    private static long nanos(Instant time) {
        return time.getEpochSecond() * 1_000_000_000 + time.getNano();
    }

    private Instant rotationTime(Path rotated) {
        String name = String.valueOf(rotated.getFileName());
        return Instant.ofEpochSecond(
                0, Long.parseLong(name, stem.length() + 1, name.length() - extension.length(), 10));
    }

    private void deleteOldest(int keep) throws IOException {
        Pattern rotatedName = Pattern.compile(Pattern.quote(stem) + "-[0-8]\\d{18}" + Pattern.quote(extension));
        List<Path> old;
        try (Stream<Path> all = Files.list(file.resolveSibling(""))) {
            old = all.filter(path ->
                            rotatedName.matcher(path.getFileName().toString()).matches())
                    .sorted(Comparator.comparing(this::rotationTime, FileTimes.newestFirst(renamedAt)))
                    .skip(keep)
                    .toList();
        }
        for (Path path : old) {
            Files.deleteIfExists(path);
        }
    }
}
