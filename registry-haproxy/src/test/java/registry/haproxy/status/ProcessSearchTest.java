package registry.haproxy.status;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.net.StandardProtocolFamily;
import java.net.UnixDomainSocketAddress;
import java.nio.channels.ServerSocketChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import registry.haproxy.runtime.UnixRuntimeApi;

/** Tests the views of {@code /proc} that need privileges to create. Each test starts after HAProxy has exited. */
class ProcessSearchTest {
    @TempDir
    private Path proc;

    @BeforeEach
    void runAndStopHaproxy() throws IOException {
        Files.createDirectories(proc.resolve("self/ns"));
        enterNamespace("pid:[1]");
        start(1, "init");
        start(7, "haproxy -W -f /a.cfg");
        search("/a.cfg").calibrate(7, _ -> "Pid: 7");
        remove(7);
        assertThat(isGone()).isTrue();
    }

    @Test
    void onlyProcessWithSameFileCounts() throws IOException {
        start(8, "haproxy -f /a.cfg.other");
        start(9, "vi /a.cfg");
        assertThat(isGone()).isTrue();

        start(10, "haproxy -sf 7 -f /first.cfg -f /a.cfg -Ws");
        assertThat(isGone()).isFalse();
    }

    @Test
    void workerThatExitsDuringCalibrationIsNotMistakenForHiddenOne() throws IOException {
        search("/a.cfg").calibrate(7, _ -> "Pid: 8");

        assertThat(isGone()).isTrue();
    }

    @Test
    void workerWhosePidBelongsToAnotherNamespaceEndsTheProof() throws IOException {
        search("/a.cfg").calibrate(1, _ -> "Pid: 1");

        assertThat(isGone()).isFalse();
    }

    @Test
    void restartWithAnotherFileOrNamespaceProvesNothing() throws IOException {
        assertThat(search("/b.cfg").provesGone(socket())).isFalse();

        enterNamespace("pid:[2]");
        assertThat(isGone()).isFalse();
    }

    @Test
    void hiddenInitProcessProvesNothing() throws IOException {
        remove(1);

        assertThat(isGone()).isFalse();
    }

    @Test
    void unreadableProcessProvesNothing() throws IOException {
        Files.createDirectory(proc.resolve("8"));

        assertThat(isGone()).isFalse();
    }

    @Test
    void socketCountsOnlyWhileProcessListens() throws IOException {
        try (var frozen = ServerSocketChannel.open(StandardProtocolFamily.UNIX)) {
            frozen.bind(UnixDomainSocketAddress.of(socket().socket()), 1);
            // The last attempts find the backlog full.
            for (int attempt = 0; attempt < 4; attempt++) {
                assertThat(isGone()).isFalse();
            }
        }
        assertThat(isGone()).isTrue();
    }

    private boolean isGone() {
        return search("/a.cfg").provesGone(socket());
    }

    private ProcessSearch search(String file) {
        return new ProcessSearch(proc, List.of(file), proc.resolve("scope.json"));
    }

    private UnixRuntimeApi socket() {
        return new UnixRuntimeApi(proc.resolve("admin.sock"), Duration.ofMillis(1));
    }

    private void enterNamespace(String name) throws IOException {
        Files.deleteIfExists(proc.resolve("self/ns/pid"));
        Files.createSymbolicLink(proc.resolve("self/ns/pid"), Path.of(name));
    }

    private void start(int pid, String command) throws IOException {
        Files.createDirectory(proc.resolve(Integer.toString(pid)));
        Files.writeString(proc.resolve(pid + "/cmdline"), command.replace(' ', '\0') + '\0');
    }

    private void remove(int pid) throws IOException {
        Files.delete(proc.resolve(pid + "/cmdline"));
        Files.delete(proc.resolve(Integer.toString(pid)));
    }
}
