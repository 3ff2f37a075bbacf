package registry.haproxy.runtime;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;
import static org.junit.jupiter.api.Assertions.assertTimeoutPreemptively;
import static registry.testsupport.Waits.WAKEUP_TIMEOUT;

import java.io.IOException;
import java.lang.module.ModuleDescriptor.Version;
import java.nio.file.Files;
import java.nio.file.Path;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

@Tag("verify")
class HaproxyVersionTest {
    @TempDir
    private Path directory;

    @Test
    void missingBinaryHasNoVersion() {
        assertThat(HaproxyVersion.ofBinary(directory.resolve("missing").toString()))
                .isEmpty();
    }

    @Test
    void hangingQueryIsKilledAndNextOneSucceeds() throws IOException {
        Path binary = directory.resolve("haproxy");
        Path pidFile = Path.of(binary + ".pid");
        Files.writeString(binary, """
                #!/bin/sh
                [ -e "$0.pid" ] && echo 'HAProxy version 3.0.11-1 2025/06/02' && exit
                echo $$ >"$0.pid"
                exec sleep 60
                """);
        assertThat(binary.toFile().setExecutable(true)).isTrue();

        assertTimeoutPreemptively(
                WAKEUP_TIMEOUT,
                () -> assertThat(HaproxyVersion.ofBinary(binary.toString())).isEmpty());

        long pid = Long.parseLong(Files.readString(pidFile).strip());
        await().atMost(WAKEUP_TIMEOUT).until(() -> ProcessHandle.of(pid).isEmpty());
        assertThat(HaproxyVersion.ofBinary(binary.toString())).contains(Version.parse("3.0.11"));
    }
}
