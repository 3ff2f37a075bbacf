package registry.it;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/**
 * Tests that a frozen {@code CrashableDisk} blocks writes, and that the disk is thawed and removed if the test JVM is
 * killed.
 */
@Tag("soak")
final class HungDiskIT {

    /** Runs in a child JVM: freezes a disk, prints its mount point, and waits to be killed. */
    public static void main(String[] args) throws IOException {
        CrashableDisk disk = CrashableDisk.ofMebibytes(16);
        disk.freeze();
        System.out.println(disk.directory());
        System.in.read();
    }

    @Test
    void blockedWriteContinuesWhenTheTestProcessIsKilled() throws Exception {
        // Skips the test if this host cannot mount a disk.
        CrashableDisk.ofMebibytes(16).close();
        String java = ProcessHandle.current().info().command().orElseThrow();
        String classPath = System.getProperty("java.class.path");
        Process test = new ProcessBuilder(java, "-cp", classPath, getClass().getName()).start();
        try {
            Path mountPoint = Path.of(test.inputReader().readLine());
            Process writer = new ProcessBuilder(
                            List.of("touch", mountPoint.resolve("file").toString()))
                    .start();
            assertThat(writer.waitFor(300, TimeUnit.MILLISECONDS))
                    .as("write finished")
                    .isFalse();

            test.destroyForcibly();

            await().until(() -> !writer.isAlive() && !Files.exists(mountPoint));
        } finally {
            test.destroyForcibly();
        }
    }
}
