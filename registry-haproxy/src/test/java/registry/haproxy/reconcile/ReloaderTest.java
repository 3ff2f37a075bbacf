package registry.haproxy.reconcile;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.net.SocketTimeoutException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import registry.haproxy.RealHaproxy;
import registry.haproxy.RecordingRuntimeApi;
import registry.haproxy.config.ConfigReader;
import registry.haproxy.config.ControllerConfig.HaproxyConfig;
import registry.haproxy.runtime.MasterCli;

@Tag("verify")
class ReloaderTest {
    private static final String TEXT =
            "defaults\n  timeout connect 1s\n  timeout client 1s\n  timeout server 1s\nlisten a\n  bind :1001\n";

    @TempDir private Path directory;
    private final RecordingRuntimeApi worker =
            new RecordingRuntimeApi().reply("show info", "Pid: 7");
    private long now;
    private int requested;
    private boolean slow;
    private boolean loading;
    private boolean failing;
    private int listedWorker = 7;
    private Reloader reloader;

    @BeforeEach
    void setUp() throws IOException {
        Files.createDirectory(directory.resolve("run"));
        HaproxyConfig haproxy =
                ConfigReader.parse(
                                directory.resolve("in.yaml"),
                                """
                                data_dir: data
                                haproxy: {config: haproxy.cfg, socket: run/ha.sock, binary: "%s"}
                                services: {a: {bind: ":1001"}}
                                """
                                        .formatted(RealHaproxy.binary()))
                        .haproxy();
        reloader = new Reloader(haproxy, new MasterCli(this::master), () -> now);
    }

    private String master(String command) throws IOException {
        if (loading) {
            throw new IOException("connection refused");
        }
        if (command.equals("reload")) {
            requested++;
            loading = slow;
            if (slow) {
                throw new IOException("no answer", new SocketTimeoutException());
            }
            return "";
        }
        return "1 master 0 [failed: %d]\n%d worker 1"
                .formatted(failing ? requested : 0, listedWorker);
    }

    private void step(long version, String text, long loaded) throws IOException {
        var config = new RenderedConfig(version, text, directory.resolve("state"), "1\n");
        reloader.step(config, null, loaded, worker.connect());
    }

    private void stepFor(Duration time) throws IOException {
        for (long end = now + time.toNanos(); now < end; now += Duration.ofMillis(100).toNanos()) {
            step(5, TEXT, 0);
        }
    }

    /**
     * A reload never takes effect if HAProxy was started with a different file, or if its container
     * sees only a copy of the file.
     */
    @Test
    void stopsRetryingWhenHaproxyDoesNotLoadFile() throws IOException {
        stepFor(Duration.ofSeconds(20));
        assertThat(requested).isEqualTo(3);
        assertThat(reloader.rejection())
                .contains("did not load " + directory.resolve("haproxy.cfg"), "-f");
    }

    /** Retries must back off, because each failed load briefly prevents clients from connecting. */
    @Test
    void backsOffAfterFailedLoads() throws IOException {
        failing = true;
        stepFor(Duration.ofHours(1));
        assertThat(requested).isEqualTo(7);
        // The backoff applies to other configuration versions too, because the cause of the
        // failure, such as a port in use, would also affect them.
        step(6, TEXT, 0);
        assertThat(requested).isEqualTo(7);
        reloader.clearRejection();
        stepFor(Duration.ofSeconds(1));
        assertThat(requested).isEqualTo(8);
    }

    @Test
    void keepsBackupWhenNewConfigurationNeverLoads() throws IOException {
        String good = "# set-var proc.cfgver int(1)\n";
        Files.writeString(directory.resolve("haproxy.cfg"), good);
        String next = TEXT + "# set-var proc.cfgver int(5)\n";
        while (requested < 4) {
            step(5, next, 1);
            now += Duration.ofMillis(100).toNanos();
        }
        assertThat(directory.resolve("haproxy.cfg")).hasContent(next);
        assertThat(directory.resolve("haproxy.cfg.good")).hasContent(good);
    }

    /**
     * HAProxy cannot start without the directory of its socket. On Red Hat, for example,
     * /run/haproxy does not exist by default.
     */
    @Test
    void rejectsConfigurationWhenSocketDirectoryIsMissing() throws IOException {
        Files.delete(directory.resolve("run"));
        stepFor(Duration.ofSeconds(1));
        assertThat(requested).isZero();
        assertThat(reloader.rejection())
                .isEqualTo("haproxy.socket: directory does not exist: " + directory.resolve("run"));
    }

    @Test
    void backsUpManualEditBeforeOverwriting() throws IOException {
        step(5, TEXT, 5);
        Path file = directory.resolve("haproxy.cfg");
        Files.writeString(file, "# by hand\n");
        step(5, TEXT, 5);
        assertThat(file).hasContent(TEXT);
        assertThat(directory.resolve("haproxy.cfg.edited")).hasContent("# by hand\n");
    }

    /**
     * Loading thousands of certificates takes many seconds, during which the master does not
     * respond.
     */
    @Test
    void doesNotRetryDuringSlowLoad() throws IOException {
        slow = true;
        stepFor(Duration.ofSeconds(30));
        loading = false;
        step(5, TEXT, 5);
        assertThat(requested).isEqualTo(1);
        assertThat(reloader.isPending()).isFalse();
        assertThat(reloader.reloads()).isEqualTo(1);
    }

    /**
     * In HAProxy 3.1 and later, the master lists the new worker while that worker is still loading.
     * No further reload may start during that time.
     */
    @Test
    void startsNoReloadWhileAnotherIsRunning() throws IOException {
        listedWorker = 8;
        stepFor(Duration.ofSeconds(10));
        assertThat(requested).isZero();

        worker.reply("show info", "Pid: 8");
        stepFor(Duration.ofSeconds(1));
        assertThat(requested).as("while stick tables are handed over").isZero();
        stepFor(Duration.ofSeconds(2));
        assertThat(requested).isEqualTo(1);

        listedWorker = 9;
        stepFor(Duration.ofSeconds(30));
        assertThat(requested).isEqualTo(1);
    }
}
