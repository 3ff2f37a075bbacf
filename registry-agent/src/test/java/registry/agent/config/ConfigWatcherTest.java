package registry.agent.config;

import static java.util.concurrent.TimeUnit.SECONDS;
import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.Semaphore;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class ConfigWatcherTest {
    @TempDir private Path directory;
    private final Semaphore changes = new Semaphore(0);
    @AutoClose private ConfigWatcher watcher;

    /** Creates the symbolic links that Kubernetes uses to mount a ConfigMap. */
    @BeforeEach
    void mountConfigMap() throws IOException {
        for (String version : List.of("..one", "..two")) {
            Files.createDirectory(directory.resolve(version));
            Files.writeString(directory.resolve(version).resolve("web.json"), version);
        }
        Files.createSymbolicLink(directory.resolve("..data"), Path.of("..one"));
        Files.createSymbolicLink(directory.resolve("web.json"), Path.of("..data/web.json"));
        watcher = new ConfigWatcher(List.of(directory.toString()), Duration.ofMillis(10));
    }

    @Test
    void detectsChangeMadeBeforeStart() throws Exception {
        Files.writeString(directory.resolve("a.json"), "{}");
        watcher.start(changes::release);
        awaitChange();
    }

    @Test
    void detectsCreatedModifiedAndDeletedFiles() throws Exception {
        watcher.start(changes::release);
        Path file = directory.resolve("a.json");
        Files.writeString(file, "{}");
        awaitChange();
        Files.writeString(file, "{ }");
        awaitChange();
        Files.delete(file);
        awaitChange();
    }

    @Test
    void detectsChangedSymlinkTarget() throws Exception {
        watcher.start(changes::release);
        Path link = Files.createSymbolicLink(directory.resolve("..new"), Path.of("..two"));
        Files.move(link, directory.resolve("..data"), StandardCopyOption.ATOMIC_MOVE);
        awaitChange();
    }

    private void awaitChange() throws InterruptedException {
        assertThat(changes.tryAcquire(30, SECONDS)).isTrue();
    }
}
