package registry.agent;

import java.io.File;
import java.io.IOException;
import java.io.InputStream;
import java.nio.file.DirectoryStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Arrays;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import java.util.function.Consumer;
import java.util.function.Supplier;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import registry.common.os.DiskIo;
import registry.common.task.Clock;
import registry.common.task.Loop;

/**
 * A periodic check for problems that an operator has to fix. It detects a nearly full disk, blocked gossip traffic, and
 * a failed connection to another datacenter. It also detects that another program, such as Consul, may start in place
 * of this agent.
 */
final class HostMonitor implements AutoCloseable {
    private static final Logger log = LoggerFactory.getLogger(HostMonitor.class);
    private static final Duration CHECK_INTERVAL = Duration.ofMinutes(1);
    private static final Path SYSTEMD_UNITS_DIR = Path.of("/etc/systemd/system");
    private static final Path OWN_CGROUPS = Path.of("/proc/self/cgroup");
    private static final Pattern AGENT_UNIT = Pattern.compile("(?m)/(registry|consul)\\.service$");
    private static final byte[] ELF_MAGIC = {0x7f, 'E', 'L', 'F'};
    private static final int MAX_DISK_USAGE_PERCENT = 90;

    private final Path dataDir;
    private final Supplier<Optional<String>> port;
    private final Supplier<Optional<String>> datacenter;
    private final Consumer<Map<String, String>> listener;
    private final Loop loop = new Loop("host-monitor", Clock.SYSTEM, _ -> check());
    private Map<String, String> reported = Map.of();

    /**
     * Starts the monitor.
     *
     * @param port supplies the current problem with the gossip port, or empty if there is none. The supplier may block.
     * @param datacenter supplies the reason why a connection to a remote datacenter fails, or empty if none fails
     * @param listener the consumer that receives all current warnings whenever they change. The map key is the kind of
     *     warning, such as {@code disk}.
     */
    HostMonitor(
            Path dataDir,
            Supplier<Optional<String>> port,
            Supplier<Optional<String>> datacenter,
            Consumer<Map<String, String>> listener) {
        this.dataDir = dataDir;
        this.port = port;
        this.datacenter = datacenter;
        this.listener = listener;
        loop.start();
    }

    private Duration check() throws InterruptedException {
        var warnings = new TreeMap<String, String>();
        Path launcher = Path.of(System.getProperty("registry.launcher", ""));
        DiskIo.call(() -> checkLauncher(launcher).or(() -> checkOtherUnit(OWN_CGROUPS, SYSTEMD_UNITS_DIR)))
                .ifPresent(text -> warnings.put("consul", text));
        DiskIo.call(() -> checkDiskUsage(dataDir)).ifPresent(text -> warnings.put("disk", text));
        port.get().ifPresent(text -> warnings.put("port", text));
        datacenter.get().ifPresent(text -> warnings.put("datacenter", "retry_join_wan: " + text));
        if (Thread.interrupted()) {
            // An interrupted network probe reports a false failure.
            throw new InterruptedException();
        }
        if (!warnings.equals(reported)) {
            warnings.values().forEach(log::warn);
            listener.accept(warnings);
            reported = warnings;
        }
        return CHECK_INTERVAL;
    }

    /** Runs the checks without waiting for the next interval. Does not block. */
    void checkNow() {
        loop.wake();
    }

    /**
     * Returns a warning if a binary has replaced the launcher, which is a shell script in every build. A tool that
     * installs Consul either replaces the link of a migrated host or writes through it, so the link's target proves
     * nothing.
     *
     * @param launcher the path by which this agent was started
     */
    static Optional<String> checkLauncher(Path launcher) {
        try (InputStream in = Files.newInputStream(launcher)) {
            if (Arrays.equals(in.readNBytes(ELF_MAGIC.length), ELF_MAGIC)) {
                return Optional.of(launcher
                        + " has been replaced, so a restart may start Consul with outdated "
                        + "data; link it to registry again, or reinstall registry-agent if it still links there");
            }
        } catch (IOException e) {
            log.debug("failed to read the launcher: error={}", e.toString());
        }
        return Optional.empty();
    }

    /**
     * Returns a warning if this agent runs in {@code registry.service} or {@code consul.service}, and the other unit is
     * enabled.
     *
     * @param cgroups the file that lists this process's control groups; see cgroups(7)
     * @param units the directory that contains systemd's links to enabled units
     */
    static Optional<String> checkOtherUnit(Path cgroups, Path units) {
        try (DirectoryStream<Path> targets = Files.newDirectoryStream(units, "*.wants")) {
            Matcher own = AGENT_UNIT.matcher(Files.readString(cgroups));
            if (!own.find()) {
                return Optional.empty();
            }
            String other = own.group(1).equals("consul") ? "registry" : "consul";
            for (Path target : targets) {
                if (Files.exists(target.resolve(other + ".service"))) {
                    return Optional.of(("%s.service is enabled, so it may start instead of this agent at the "
                                    + "next boot; run: systemctl disable %s")
                            .formatted(other, other));
                }
            }
        } catch (IOException e) {
            log.debug("failed to read systemd units: error={}", e.toString());
        }
        return Optional.empty();
    }

    /** Returns a warning if the disk is nearly full or its usage cannot be read. */
    static Optional<String> checkDiskUsage(Path dataDir) {
        // A FileStore would require a mount point, which a chroot may not have.
        File disk = dataDir.toFile();
        if (!disk.exists()) {
            return Optional.of("failed to read disk usage of data_dir: cannot access " + dataDir);
        }
        long used = disk.getTotalSpace() - disk.getFreeSpace();
        long percent = 100 * used / Math.max(1, used + disk.getUsableSpace());
        return percent < MAX_DISK_USAGE_PERCENT
                ? Optional.empty()
                // Report the threshold instead of the actual usage, because a warning is
                // logged and gossiped again whenever its text changes.
                : Optional.of("the disk that holds data_dir is at least %d%% full: %s"
                        .formatted(MAX_DISK_USAGE_PERCENT, dataDir));
    }

    @Override
    public void close() {
        loop.close();
    }
}
