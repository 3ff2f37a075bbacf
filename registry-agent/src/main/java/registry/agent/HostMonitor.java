package registry.agent;

import java.io.IOException;
import java.nio.file.DirectoryStream;
import java.nio.file.FileStore;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import java.util.concurrent.locks.LockSupport;
import java.util.function.Consumer;
import java.util.function.Supplier;
import java.util.stream.Stream;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import registry.common.os.DiskIo;

/**
 * Looks each minute for what an operator has to mend: a full disk, a Consul that takes this agent's
 * place when the machine boots, a closed port, or a datacenter that refuses this one.
 *
 * @param thread looks until it is interrupted
 */
record HostMonitor(Thread thread) implements AutoCloseable {
    private static final Logger log = LoggerFactory.getLogger(HostMonitor.class);
    private static final Duration PAUSE = Duration.ofMinutes(1);
    private static final Path UNITS = Path.of("/etc/systemd/system");
    private static final int MOST_PERCENT = 90;

    /**
     * @param port which one a firewall closes
     * @param datacenter why another one can't be reached
     * @param tell gets all warnings whenever they have changed, by kind
     */
    static HostMonitor start(
            Path dataDir,
            Supplier<Optional<String>> port,
            Supplier<Optional<String>> datacenter,
            Consumer<Map<String, String>> tell) {
        return new HostMonitor(
                Thread.ofVirtual()
                        .name("machine")
                        .start(() -> {
                            Map<String, String> before = Map.of();
                            while (!Thread.currentThread().isInterrupted()) {
                                var found = new TreeMap<String, String>();
                                DiskIo.call(() -> otherConsul(UNITS))
                                        .ifPresent(text -> found.put("consul", text));
                                DiskIo.call(() -> fullDisk(dataDir))
                                        .ifPresent(text -> found.put("disk", text));
                                port.get().ifPresent(text -> found.put("port", text));
                                datacenter
                                        .get()
                                        .ifPresent(text ->
                                                found.put("datacenter", "retry_join_wan: " + text));
                                if (!found.equals(before)) {
                                    found.values().forEach(log::warn);
                                    tell.accept(found);
                                }
                                before = found;
                                LockSupport.parkNanos(PAUSE.toNanos());
                            }
                        }));
    }

    /**
     * Looks for an enabled {@code consul.service} that starts another program than this one; the
     * package {@code registry-as-consul} brings one that starts this one.
     *
     * @param units where systemd has the links to enabled units
     */
    static Optional<String> otherConsul(Path units) {
        try (DirectoryStream<Path> targets = Files.newDirectoryStream(units, "*.wants")) {
            for (Path target : targets) {
                Path unit = target.resolve("consul.service");
                if (Files.exists(unit) && !startsThisProgram(unit)) {
                    return Optional.of(
                            "Consul starts at the next boot, in the place of registry: systemctl"
                                    + " disable consul");
                }
            }
        } catch (IOException e) {
            log.debug("units not read: error={}", e.toString());
        }
        return Optional.empty();
    }

    private static boolean startsThisProgram(Path unit) throws IOException {
        try (Stream<String> lines = Files.lines(unit)) {
            Optional<Path> program =
                    lines.filter(line -> line.startsWith("ExecStart="))
                            .map(line -> line.substring("ExecStart=".length()).split(" ", 2)[0])
                            .map(Path::of)
                            .findFirst();
            return program.isPresent() && program.get().toRealPath().endsWith("registry");
        }
    }

    /** Warns before the agent can't write any more. */
    static Optional<String> fullDisk(Path dataDir) {
        try {
            FileStore disk = Files.getFileStore(dataDir);
            long used = disk.getTotalSpace() - disk.getUnallocatedSpace();
            long percent = 100 * used / Math.max(1, used + disk.getUsableSpace());
            return percent < MOST_PERCENT
                    ? Optional.empty()
                    // Without the figure, which would be news each minute.
                    : Optional.of(
                            "the disk of data_dir is more than %d %% full: %s"
                                    .formatted(MOST_PERCENT, dataDir));
        } catch (IOException e) {
            return Optional.of("the disk of data_dir can't be read: " + e);
        }
    }

    @Override
    public void close() {
        thread.interrupt();
    }
}
