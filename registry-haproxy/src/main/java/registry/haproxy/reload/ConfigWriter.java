package registry.haproxy.reload;

import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Arrays;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import registry.common.os.DurableFiles;
import registry.common.task.Clock;
import registry.common.task.Loop;
import registry.haproxy.config.AtomicFile;
import registry.haproxy.config.ControllerConfig;
import registry.haproxy.config.ControllerConfig.ServiceConfig;
import registry.haproxy.config.Memoized;
import registry.haproxy.config.StoredJson;
import registry.haproxy.render.ConfigFile;
import registry.haproxy.render.ServerStates;
import registry.haproxy.render.SlotLayout;
import registry.haproxy.render.Structure;
import registry.haproxy.runtime.Slot;

/**
 * The only writer of {@code haproxy.cfg} and of the route maps and state files that it refers to. It writes in the
 * background, so that a slow disk does not delay server changes. Each write compares the files with the disk, and thus
 * reverts manual changes. Thread-safe.
 */
public final class ConfigWriter implements AutoCloseable {
    private static final Logger log = LoggerFactory.getLogger(ConfigWriter.class);

    private static final String STRUCTURE_FILE = "structure.json";

    /** The parts of a slot's line that the controller corrects at run time. */
    private static final String SLOT = "server srv\\d+ \\S+ id \\d+ weight \\d+( disabled)?";

    // The interval between writes grows with their cost, so that large files do not occupy a core.
    private static final long MIN_INTERVAL_NANOS = Duration.ofMillis(100).toNanos();
    private static final long MAX_INTERVAL_NANOS = Duration.ofMillis(500).toNanos();

    /**
     * The number of state files to keep. Older files are kept because a reload in progress may have read a
     * configuration that still refers to one of them.
     */
    private static final int MAX_STATE_FILES = 64;

    /**
     * The inputs of the files.
     *
     * @param running the structure that HAProxy was last seen running, or null if it is not known
     * @param checkStates the last known servers, by backend
     * @param loadedVersion the version that HAProxy is running or last had on disk. Only a file with this version is
     *     worth a backup.
     */
    public record Contents(
            Structure structure,
            @Nullable Structure running,
            SlotLayout layout,
            Map<String, List<Slot>> checkStates,
            long loadedVersion) {}

    /**
     * The state of the files on disk.
     *
     * @param version the version in {@code haproxy.cfg}, or 0 if it has none
     * @param layout the servers in that file, or null if they are unknown or being replaced
     * @param failure why the last write failed, or null if it succeeded
     */
    public record Written(
            long version,
            @Nullable SlotLayout layout,
            @Nullable String failure) {}

    /** The servers of a structure, which alone determine a {@link Rendering}. */
    private record Listing(Structure structure, SlotLayout layout) {
        Rendering render() {
            Path stateFile = structure.stateFile(layout);
            return new Rendering(
                    structure.render(layout, stateFile), stateFile, ServerStates.forStart(structure, layout));
        }
    }

    private record Rendering(String config, Path stateFile, String startState) {}

    private final Memoized<Listing, Rendering> rendering = new Memoized<>(Listing::render);
    private final ConfigFile file;
    private final Path structureFile;
    private final Path runningFile;
    private final Clock clock;
    private final Loop loop;
    private final AtomicBoolean hasRevertedChange = new AtomicBoolean();

    private volatile @Nullable Contents wanted;
    private volatile Written written;

    private @Nullable Structure stored;
    private @Nullable Structure storedRunning;
    private long nextWriteAt;
    private long fileModifiedAt;

    public ConfigWriter(ControllerConfig config, Clock clock) throws IOException {
        this.file = new ConfigFile(config.haproxy());
        this.structureFile = config.dataDir().resolve(STRUCTURE_FILE);
        this.runningFile = config.dataDir().resolve("running-structure.json");
        this.written = new Written(file.version(), null, null);
        this.clock = clock;
        this.nextWriteAt = clock.nanos();
        this.loop = new Loop("config-writer", clock, this::step);
        loop.start();
    }

    /** Returns the state that an earlier process has left. */
    public synchronized ReloadState restore(long now) {
        stored = StoredJson.read(structureFile, Structure.class);
        Structure onDisk = stored != null && stored.version() == written.version() ? stored : null;
        // This file exists if the process ended while a reload was pending.
        Structure running = StoredJson.read(runningFile, Structure.class);
        return new ReloadState(file.path(), onDisk, running == null ? stored : running, now);
    }

    /** Returns the services that were last written to {@code haproxy.cfg}, if they are known. */
    public static List<ServiceConfig> readServices(Path dataDir) {
        Structure structure = StoredJson.read(dataDir.resolve(STRUCTURE_FILE), Structure.class);
        return structure == null ? List.of() : structure.services();
    }

    /** Schedules a write, which replaces any that has not started. */
    public void write(Contents contents) {
        wanted = contents;
        loop.wake();
    }

    /** Returns to the previous file, for when its structure is not known. */
    public synchronized void restoreBackup() throws IOException {
        wanted = null;
        file.restoreBackup();
        written = new Written(file.version(), null, null);
    }

    public Written written() {
        return written;
    }

    /** Returns whether a manual change, which HAProxy may have loaded, was reverted since the last call. */
    public boolean takeRevertedChange() {
        return hasRevertedChange.getAndSet(false);
    }

    private Duration step(long now) {
        if (now - nextWriteAt < 0) {
            return Duration.ofNanos(nextWriteAt - now);
        }
        try {
            if (update()) {
                nextWriteAt = now + Math.clamp(5 * (clock.nanos() - now), MIN_INTERVAL_NANOS, MAX_INTERVAL_NANOS);
            }
            return Loop.UNTIL_WOKEN;
        } catch (IOException e) {
            written = new Written(written.version(), written.layout(), DurableFiles.explain(e));
            return Loop.RETRY_DELAY;
        }
    }

    /** Brings the files up to date, and returns whether the version or the servers changed. */
    private synchronized boolean update() throws IOException {
        Written before = written;
        Contents contents = wanted;
        if (contents != null) {
            if (!contents.layout().equals(before.layout())) {
                written = new Written(before.version(), null, before.failure());
            }
            writeFiles(contents);
            written = new Written(contents.structure().version(), contents.layout(), null);
        }
        return !written.equals(before);
    }

    private void writeFiles(Contents contents) throws IOException {
        Structure structure = contents.structure();
        SlotLayout layout = contents.layout();
        Rendering rendered = rendering.apply(new Listing(structure, layout));
        Path state = rendered.stateFile();
        boolean isNew = !Files.exists(state);
        AtomicFile.write(state, ServerStates.forReload(structure, layout, contents.checkStates()), file.path());
        AtomicFile.write(Path.of(state + Structure.START_SUFFIX), rendered.startState(), file.path());
        Structure running = contents.running();
        boolean isReloadPending = running != null && running.version() != structure.version();
        if (running != null && isReloadPending && !running.equals(storedRunning)) {
            StoredJson.writePrivate(runningFile, running);
            storedRunning = running;
        }
        structure.routes().save(file.path());
        long previous = written.version();
        if (previous != structure.version() && (previous == 0 || previous == contents.loadedVersion())) {
            file.backUp();
        }
        if (stored != null && stored.version() == previous && hasManualChange(stored)) {
            hasRevertedChange.set(true);
        }
        file.write(rendered.config());
        fileModifiedAt = file.path().toFile().lastModified();
        if (!structure.equals(stored)) {
            StoredJson.writePrivate(structureFile, structure);
            stored = structure;
        }
        if (!isReloadPending) {
            Files.deleteIfExists(runningFile);
            storedRunning = null;
        }
        if (isNew) {
            deleteOldStateFiles(structure, state);
        }
    }

    /** Returns whether the file differs from its structure in more than its instances. */
    private boolean hasManualChange(Structure structure) throws IOException {
        long modifiedAt = file.path().toFile().lastModified();
        if (modifiedAt == 0 || modifiedAt == fileModifiedAt) {
            return false;
        }
        var instances = Pattern.compile(SLOT + "|" + structure.stateFilePattern());
        String found = new String(Files.readAllBytes(file.path()), StandardCharsets.UTF_8);
        String expected = structure.render(new SlotLayout(Map.of()));
        return !Arrays.equals(instances.split(found), instances.split(expected));
    }

    private static void deleteOldStateFiles(Structure structure, Path newest) throws IOException {
        Pattern names = structure.stateFilePattern();
        List<Path> old;
        try (Stream<Path> files = Files.list(Objects.requireNonNull(newest.getParent()))) {
            old = files.filter(file -> names.matcher(file.toString()).matches())
                    .filter(file -> !file.toString().startsWith(newest.toString()))
                    .sorted(Comparator.comparingLong(file -> -file.toFile().lastModified()))
                    .skip(MAX_STATE_FILES - 2)
                    .toList();
        }
        for (Path file : old) {
            Files.deleteIfExists(file);
        }
    }

    /** Stops writing in the background, and writes the latest contents once more. */
    @Override
    public void close() {
        loop.close();
        flush();
    }

    /** Writes the latest contents on the calling thread, and logs a failure. */
    public void flush() {
        try {
            update();
        } catch (IOException e) {
            log.warn("failed to write HAProxy configuration: error=\"{}\"", DurableFiles.explain(e));
        }
    }
}
