package registry.it;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import org.jspecify.annotations.Nullable;
import registry.common.harness.CleanupReaper;
import registry.testsupport.Prerequisites;

/**
 * An ext4 file system in an image file, for simulating power loss. Data that was written but not fsynced normally
 * exists only in the page cache, not in the image. A copy of the image therefore contains what a host would find after
 * a power loss, provided that the writers are stopped during the copy. Killing a process does not simulate power loss,
 * because the page cache survives. Requires root and loop devices.
 */
public final class CrashableDisk implements AutoCloseable {
    /** Mount options with a long journal commit interval, so that periodic commits do not hide a missing fsync. */
    private static final String MOUNT_OPTIONS = "loop,noatime,commit=300";

    private static final String UNMOUNT = """
            for try in 1 2 3 4 5 6 7 8 9 10 11 12 13 14 15 16 17 18 19 20; do
                umount "$1" 2>/dev/null && exit
                sleep 0.1
            done
            umount "$1"
            """;

    /**
     * A script that keeps the file system at $1 frozen until standard input is closed. Killing this JVM also closes
     * standard input, which thaws the file system. The script changes into the mount point and refers to it as
     * {@code .}, because that reference stays valid after the {@link CleanupReaper} has detached the mount. The
     * {@code mountpoint} check keeps the script from freezing the host's own file system if the disk is not mounted.
     */
    private static final String FREEZE = """
            trap '' INT TERM HUP PIPE
            PATH=/usr/sbin:/sbin:/usr/bin:/bin
            cd "$1" && mountpoint . >/dev/null && fsfreeze -f . || exit
            echo frozen
            read -r ignored
            fsfreeze -u .
            """;

    private final Path base;
    private final Path image;
    private final Path capturedImage;
    private final Path mountPoint;
    private @Nullable Process freezer;

    private CrashableDisk(Path base) {
        this.base = base;
        image = base.resolve("disk.img");
        capturedImage = base.resolve("left.img");
        mountPoint = base.resolve("disk");
    }

    /** Creates and mounts an empty disk. Throws {@link Prerequisites#unmet} if that fails, for example without root. */
    public static CrashableDisk ofMebibytes(int size) throws IOException {
        var disk = new CrashableDisk(Files.createTempDirectory("registry-power"));
        CleanupReaper.deleteOnExit(disk.base);
        CleanupReaper.runOnExit("umount -l '" + disk.mountPoint + "'");
        try {
            Files.createDirectory(disk.mountPoint);
            disk.run("truncate", "-s", size + "M", disk.image.toString());
            disk.run("mkfs.ext4", "-q", "-F", disk.image.toString());
            disk.mount();
            return disk;
        } catch (IOException e) {
            disk.close();
            throw Prerequisites.unmet("cannot mount a disk: " + e.getMessage());
        }
    }

    /** Returns the mount point. */
    public Path directory() {
        return mountPoint;
    }

    /**
     * Simulates a power loss: pauses the agents with SIGSTOP, captures the disk image, kills the agents, and mounts the
     * captured image at {@link #directory}.
     */
    public void cutPower(AgentProcess... agents) throws IOException {
        for (AgentProcess agent : agents) {
            agent.signal("STOP");
        }
        cutPowerWith(() -> List.of(agents).forEach(AgentProcess::kill));
    }

    /**
     * Simulates a power loss. {@code closeFiles} runs after the image is captured and must close all open files on the
     * disk.
     */
    void cutPowerWith(Runnable closeFiles) throws IOException {
        captureImage();
        closeFiles.run();
        restoreImage();
    }

    /** Saves a copy of the current disk image for {@code restoreImage}. */
    void captureImage() throws IOException {
        run("cp", "--sparse=always", image.toString(), capturedImage.toString());
    }

    /** Replaces the disk with the captured image. All files on the disk must be closed first. */
    void restoreImage() throws IOException {
        unmount();
        run("mv", capturedImage.toString(), image.toString());
        mount();
    }

    /** Blocks every write to this disk until {@link #thaw} is called. Reads still succeed. */
    void freeze() throws IOException {
        if (freezer != null) {
            return;
        }
        Process process = new ProcessBuilder("setsid", "sh", "-c", FREEZE, "freeze", mountPoint.toString())
                .redirectErrorStream(true)
                .start();
        String output = process.inputReader().readLine();
        if (!"frozen".equals(output)) {
            process.getOutputStream().close();
            throw new IOException("failed to freeze " + mountPoint + ": " + output);
        }
        freezer = process;
    }

    /** Lets blocked writes continue. Does nothing if the disk is not frozen. */
    void thaw() throws IOException {
        Process process = freezer;
        if (process == null) {
            return;
        }
        freezer = null;
        process.getOutputStream().close();
        String output = process.inputReader().readAllAsString();
        if (process.onExit().join().exitValue() != 0) {
            throw new IOException("failed to thaw " + mountPoint + ": " + output);
        }
    }

    private void mount() throws IOException {
        run("mount", "-o", MOUNT_OPTIONS, image.toString(), mountPoint.toString());
    }

    /** Unmounts the disk with retries, because a killed process may briefly keep its files open. */
    private void unmount() throws IOException {
        run("sh", "-c", UNMOUNT, "unmount", mountPoint.toString());
    }

    private void run(String... args) throws IOException {
        var command = new ArrayList<>(List.of("env", "PATH=/usr/sbin:/sbin:/usr/bin:/bin"));
        command.addAll(List.of(args));
        Launcher.Result result = Launcher.run(command, Map.of(), "");
        if (result.exit() != 0) {
            throw new IOException(String.join(" ", args) + ": " + result.all().strip());
        }
    }

    @Override
    public void close() throws IOException {
        thaw();
        if (Launcher.run(List.of("mountpoint", "-q", mountPoint.toString()), Map.of(), "")
                        .exit()
                == 0) {
            unmount();
        }
        run("rm", "-rf", "--one-file-system", base.toString());
    }
}
