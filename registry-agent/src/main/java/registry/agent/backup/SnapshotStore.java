package registry.agent.backup;

import static registry.agent.backup.SnapshotScheduler.hasPassed;

import java.io.BufferedOutputStream;
import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.nio.channels.Channels;
import java.nio.channels.FileChannel;
import java.nio.file.DirectoryStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.nio.file.StandardOpenOption;
import java.time.Duration;
import java.time.Instant;
import java.time.temporal.ChronoUnit;
import java.util.ArrayList;
import java.util.Collections;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.OptionalInt;
import java.util.Set;
import java.util.UUID;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import registry.agent.config.SnapshotAgentConfig;
import registry.api.duration.GoDuration;
import registry.common.os.DurableFiles;
import registry.common.os.OutputTail;
import registry.common.os.PrivateFiles;
import registry.common.os.Subprocesses;
import registry.common.util.FileTimes;
import registry.server.snapshot.ArchiveInfo;
import registry.server.snapshot.SnapshotArchive;

/**
 * A directory of snapshots. Each snapshot is written to a temporary file, verified, and then renamed atomically to
 * {@code consul-NANOSECONDS-CLUSTER_ID.snap}. Old snapshots are deleted only after a new one is complete.
 *
 * <p>A cluster ignores the files of all other clusters, so that a server that has lost its data cannot delete the
 * backups of that data. This includes the cluster that it replaced in a recovery with {@code peers.json}, whose
 * snapshots may contain writes that the recovery lost.
 *
 * @param directory the directory to use if the configuration does not specify a path. Without a configured path, each
 *     snapshot is deleted after the configured command has run.
 */
public record SnapshotStore(SnapshotAgentConfig config, Path directory) {
    /** The pattern of snapshot file names. It matches only snapshot IDs that fit in a {@code long}. */
    private static final Pattern NAME = Pattern.compile("consul-([0-8]?\\d{1,18})-(.+)\\.snap");

    private static final String PARTIAL_SUFFIX = ".partial";

    /** The time without modification after which a partial file is assumed to belong to a process that has exited. */
    private static final Duration ABANDONED_FILE_AGE = Duration.ofHours(1);

    /** How far a snapshot's time may be ahead of the clock for the snapshot to count as the newest. */
    private static final Duration MAX_CLOCK_SKEW = Duration.ofMinutes(1);

    private static final Duration MIN_COMMAND_TIMEOUT = Duration.ofMinutes(1);
    private static final int MAX_OUTPUT_BYTES = 1000;

    /** A source that writes a snapshot of the server state. */
    @FunctionalInterface
    public interface Source {
        void writeTo(OutputStream out) throws IOException, InterruptedException;
    }

    /**
     * A completed snapshot.
     *
     * @param id the creation time in nanoseconds since the epoch. If necessary, the value is increased so that it
     *     exceeds the ID of the cluster's {@linkplain #newest newest} snapshot.
     * @param index the Raft index of the state in the snapshot
     */
    public record Saved(long id, long index, long bytes) {}

    /** A failure of {@code snapshot_agent.command}. */
    static final class CommandException extends IOException {
        CommandException(String output) {
            super("snapshot command failed: " + output);
        }
    }

    private record SnapshotFile(Path file, long id, String clusterId) {
        Instant time() {
            return Instant.ofEpochSecond(0, id);
        }
    }

    public SnapshotStore {
        directory = Objects.requireNonNullElse(config.path(), directory);
    }

    boolean hasCommand() {
        return !config.command().isEmpty();
    }

    /** Returns the time at which a cluster's newest snapshot was saved. Ignores snapshots with a future time. */
    Optional<Instant> newest(String clusterId, Instant now) throws IOException {
        return listSnapshots(clusterId, now).stream()
                .findFirst()
                .map(SnapshotFile::time)
                .filter(time -> !time.isAfter(now.plus(MAX_CLOCK_SKEW)));
    }

    /** Returns a cluster's newest snapshot, or that of any cluster if {@code clusterId} is empty. */
    public Optional<Path> newestFile(Optional<String> clusterId, Instant now) throws IOException {
        String cluster = clusterId.isPresent()
                ? clusterId.get()
                : listSnapshots(now).stream()
                        .findFirst()
                        .map(SnapshotFile::clusterId)
                        .orElse("");
        List<SnapshotFile> files = listSnapshots(cluster, now);
        if (files.stream().anyMatch(file -> file.time().isAfter(now))) {
            files = sortByIndex(files, Long.MAX_VALUE);
        }
        return files.stream().findFirst().map(SnapshotFile::file);
    }

    /**
     * Sorts one cluster's snapshots by their Raft index, highest first. Their times cannot show whether a clock is
     * behind now or was ahead earlier. Keeps the given order if a file is unreadable, or if an index exceeds
     * {@code currentIndex}, which means that the servers have been reverted.
     */
    private static List<SnapshotFile> sortByIndex(List<SnapshotFile> files, long currentIndex) {
        Map<SnapshotFile, Long> indexes = new HashMap<>();
        for (SnapshotFile each : files) {
            try (InputStream in = Files.newInputStream(each.file)) {
                indexes.put(each, SnapshotArchive.readInfo(in).index());
            } catch (IOException _) {
                return files;
            }
        }
        return indexes.values().stream().anyMatch(index -> index > currentIndex)
                ? files
                : files.stream()
                        .sorted(Comparator.comparing(indexes::get, Comparator.reverseOrder()))
                        .toList();
    }

    private List<SnapshotFile> listSnapshots(String clusterId, Instant now) throws IOException {
        return listSnapshots(now).stream()
                .filter(each -> each.clusterId.equals(clusterId))
                .toList();
    }

    /** Lists the snapshots of all clusters in the order of {@link FileTimes#newestFirst}. */
    private List<SnapshotFile> listSnapshots(Instant now) throws IOException {
        List<SnapshotFile> all = new ArrayList<>();
        if (!Files.isDirectory(directory)) {
            return all;
        }
        try (DirectoryStream<Path> files = Files.newDirectoryStream(directory)) {
            for (Path file : files) {
                Matcher name = NAME.matcher(file.getFileName().toString());
                if (name.matches()) {
                    all.add(new SnapshotFile(file, Long.parseLong(name.group(1)), name.group(2)));
                }
            }
        }
        all.sort(Comparator.comparing(SnapshotFile::time, FileTimes.newestFirst(now.plus(MAX_CLOCK_SKEW))));
        return all;
    }

    /**
     * Saves a snapshot, runs the configured command, and deletes the snapshots of the same cluster that exceed the
     * retention count. Blocks until all steps have finished.
     *
     * @throws IOException if any step fails. No older snapshot is deleted unless saving and the command have succeeded.
     */
    public Saved save(Source source, Instant now) throws IOException, InterruptedException {
        Files.createDirectories(directory);
        removeAbandoned(now);
        Path partial = directory.resolve("consul-" + UUID.randomUUID() + ".snap" + PARTIAL_SUFFIX);
        ArchiveInfo info;
        Optional<Instant> newest;
        Path file;
        Saved saved;
        try {
            write(source, partial);
            info = verify(partial);
            newest = newest(info.clusterId(), now);
            Instant created =
                    newest.map(time -> time.plusNanos(1)).filter(now::isBefore).orElse(now);
            long id = ChronoUnit.NANOS.between(Instant.EPOCH, created);
            file = directory.resolve("consul-" + id + "-" + info.clusterId() + ".snap");
            saved = new Saved(id, info.index(), Files.size(partial));
            Files.move(partial, file, StandardCopyOption.ATOMIC_MOVE);
        } finally {
            Files.deleteIfExists(partial);
        }
        DurableFiles.syncDirectory(directory);
        try {
            runCommand(file);
        } catch (CommandException e) {
            // Keep one file per interval, or the retries would push older snapshots out of retention.
            if (newest.filter(now.minus(config.interval())::isBefore).isPresent()) {
                Files.deleteIfExists(file);
            }
            throw e;
        } finally {
            if (config.path() == null) {
                Files.deleteIfExists(file);
            }
        }
        prune(info, Instant.ofEpochSecond(0, saved.id()));
        return saved;
    }

    private void removeAbandoned(Instant now) throws IOException {
        try (DirectoryStream<Path> files = Files.newDirectoryStream(directory, "consul-*.snap" + PARTIAL_SUFFIX)) {
            for (Path file : files) {
                if (Files.getLastModifiedTime(file).toInstant().isBefore(now.minus(ABANDONED_FILE_AGE))) {
                    Files.deleteIfExists(file);
                }
            }
        }
    }

    /**
     * Writes and fsyncs the snapshot. The file is readable only by the user who owns it, because it contains secrets.
     */
    private static void write(Source source, Path partial) throws IOException, InterruptedException {
        try (FileChannel channel = FileChannel.open(
                        partial,
                        Set.of(StandardOpenOption.CREATE_NEW, StandardOpenOption.WRITE),
                        PrivateFiles.OWNER_ONLY);
                OutputStream out = new BufferedOutputStream(Channels.newOutputStream(channel), 1 << 16)) {
            source.writeTo(out);
            out.flush();
            channel.force(true);
        }
    }

    private static ArchiveInfo verify(Path file) throws IOException {
        try (InputStream in = Files.newInputStream(file)) {
            return SnapshotArchive.inspect(in).info();
        } catch (IOException e) {
            throw new IOException("snapshot verification failed: " + e.getMessage(), e);
        }
    }

    private void runCommand(Path file) throws IOException, InterruptedException {
        if (!hasCommand()) {
            return;
        }
        Duration timeout = Collections.max(List.of(MIN_COMMAND_TIMEOUT, config.interval()));
        String variable = "SNAPSHOT_FILE=" + file.toAbsolutePath();
        List<String> args = List.of("env", variable, "/bin/sh", "-c", config.command());
        // The first element is logged, and the command may contain secrets.
        List<String> key = List.of("snapshot_agent.command", config.command());
        var output = new OutputTail(MAX_OUTPUT_BYTES);
        OptionalInt exit;
        try {
            exit = Subprocesses.runWithBackgroundProcesses(key, Subprocesses.prepare(args), timeout, output);
        } catch (IOException e) {
            throw new CommandException(String.valueOf(e.getMessage()));
        }
        String text = output.textWithTruncationNote();
        if (exit.isEmpty()) {
            throw new CommandException("Timed out (%s)\n\n%s"
                    .formatted(GoDuration.format(timeout), text)
                    .strip());
        }
        if (exit.getAsInt() != 0) {
            throw new CommandException(text.strip());
        }
    }

    private void prune(ArchiveInfo saved, Instant now) throws IOException {
        var files = new ArrayList<>(sortByIndex(listSnapshots(saved.clusterId(), now), saved.index()));
        // With a command, every start saves a snapshot. Make room by deleting the previous one if that leaves a gap of
        // less than an interval, or a crash loop would push all older snapshots out of retention.
        if (hasCommand()
                && files.size() > Math.max(2, config.retain())
                && !hasPassed(config.interval(), files.get(2).time(), now)) {
            Files.deleteIfExists(files.remove(1).file);
        }
        for (SnapshotFile old : files.stream().skip(config.retain()).toList()) {
            Files.deleteIfExists(old.file);
        }
    }
}
