package registry.agent.config;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.nio.file.attribute.PosixFilePermissions;
import java.time.Duration;
import java.util.List;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import registry.common.task.VirtualClock;
import registry.common.tls.TlsFile;
import registry.common.tls.TlsFiles;

class ConfigWatcherTest {
    @TempDir
    private Path directory;

    private final VirtualClock clock = new VirtualClock();
    private int changes;

    @AutoClose
    private ConfigWatcher watcher;

    /** Creates the symbolic links that Kubernetes uses to mount a ConfigMap. */
    @BeforeEach
    void mountConfigMap() throws IOException {
        for (String version : List.of("..one", "..two")) {
            Files.createDirectory(directory.resolve(version));
            Files.writeString(directory.resolve(version).resolve("web.json"), version);
        }
        Files.createSymbolicLink(directory.resolve("..data"), Path.of("..one"));
        Files.createSymbolicLink(directory.resolve("web.json"), Path.of("..data/web.json"));
        ConfigSources sources = ConfigSources.files(List.of(directory.toString()), "");
        watcher = new ConfigWatcher(sources, List.of(), clock, () -> changes++);
    }

    @Test
    void detectsChangeMadeBeforeStart() throws Exception {
        Files.writeString(directory.resolve("a.json"), "{}");
        watcher.start();
        assertOneChangeReported();
    }

    @Test
    void detectsCreatedModifiedAndDeletedFiles() throws Exception {
        watcher.start();
        Path file = directory.resolve("a.json");
        Files.writeString(file, "{}");
        assertOneChangeReported();
        Files.writeString(file, "{ }");
        assertOneChangeReported();
        Files.delete(file);
        assertOneChangeReported();
    }

    @Test
    void ignoresLogFileInConfigurationDirectory() throws Exception {
        watcher.start();
        Files.writeString(directory.resolve("consul.log"), "reloaded configuration");
        clock.advance(Duration.ofSeconds(10));
        assertThat(changes).isZero();
    }

    @Test
    void detectsRepairedPermissions() throws Exception {
        watcher.start();
        Path file = directory.resolve("web.json");
        Object createdAt = Files.getAttribute(file, "unix:ctime");

        // The file system's clock is coarse.
        await().until(() -> {
            Files.setPosixFilePermissions(file, PosixFilePermissions.fromString("rw-r-----"));
            return !Files.getAttribute(file, "unix:ctime").equals(createdAt);
        });

        assertOneChangeReported();
    }

    @Test
    void detectsChangedSymlinkTarget() throws Exception {
        watcher.start();
        Path link = Files.createSymbolicLink(directory.resolve("..new"), Path.of("..two"));
        Files.move(link, directory.resolve("..data"), StandardCopyOption.ATOMIC_MOVE);
        assertOneChangeReported();
    }

    @Test
    void detectsChangesOfCurrentTlsFilesOnly(@TempDir Path tls) throws Exception {
        Path cas = Files.createDirectory(tls.resolve("cas"));
        Path certificate = tls.resolve("cert.pem");
        Path key = tls.resolve("key.pem");
        watcher.start();
        watcher.watch(List.of(new TlsFiles(
                new TlsFile("ca_path", cas), new TlsFile("cert_file", certificate), new TlsFile("key_file", key))));
        assertOneChangeReported();
        for (Path file : List.of(cas.resolve("a.pem"), cas.resolve("b.pem"), certificate, key)) {
            Files.writeString(file, "new");
            assertOneChangeReported();
        }

        watcher.watch(List.of(TlsFiles.NONE));
        assertOneChangeReported();
        Files.delete(key);
        clock.advance(Duration.ofSeconds(10));
        assertThat(changes).isZero();
    }

    private void assertOneChangeReported() {
        clock.advance(Duration.ofSeconds(10));
        assertThat(changes).isOne();
        changes = 0;
    }
}
