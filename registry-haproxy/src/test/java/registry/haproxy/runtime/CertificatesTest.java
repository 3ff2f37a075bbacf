package registry.haproxy.runtime;

import static java.nio.file.LinkOption.NOFOLLOW_LINKS;
import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.FileTime;
import java.time.Instant;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import registry.haproxy.RecordingRuntimeApi;

/** The certificate is behind three links: {@code etc/site.pem}, {@code live} and {@code v2/a.pem}. */
class CertificatesTest {
    @TempDir
    private Path directory;

    private Instant loadedAt;

    @BeforeEach
    void setUp() throws IOException {
        for (String name : new String[] {"v1/a.pem", "v2/old.pem", "v2/new.pem"}) {
            Files.createDirectories(directory.resolve(name).getParent());
            Files.writeString(directory.resolve(name), name);
        }
        Files.createDirectory(directory.resolve("etc"));
        link("v2/a.pem", "new.pem");
        link("live", "v2");
        loadedAt = link("etc/site.pem", "../live/a.pem");
        // File times have a coarse resolution.
        await().until(() -> link("v2/unrelated", "new.pem").isAfter(loadedAt));
    }

    @ParameterizedTest
    @CsvSource({"etc/site.pem, ../v1/a.pem", "live, v1", "v2/a.pem, old.pem"})
    void detectsLinkThatNowPointsAtOlderFile(String link, String target) throws IOException {
        assertThat(haveChanged()).isFalse();
        link(link, target);
        assertThat(haveChanged()).isTrue();
    }

    @Test
    void ignoresCycleOfLinks() throws IOException {
        link("v2/a.pem", "../etc/site.pem");
        assertThat(haveChanged()).isFalse();
    }

    /** The reconciler queries the worker in its pass, and leaves the disk to another thread. */
    @Test
    void readsFilesOnlyWhenScanRuns() throws IOException {
        Path file = directory.resolve("late.pem");
        var haproxy = new RecordingRuntimeApi().reply("show info", "Uptime_sec: 0\n");
        var scan = Certificates.scanForChanges("bind :443 ssl crt " + file, haproxy.connect(), Instant.EPOCH);
        assertThat(scan.get()).isFalse();

        Files.writeString(file, "");

        assertThat(scan.get()).isTrue();
    }

    /** Creates or replaces a link, and returns its ctime. */
    private Instant link(String name, String target) throws IOException {
        Path link = directory.resolve(name);
        Files.deleteIfExists(link);
        Files.createSymbolicLink(link, Path.of(target));
        return ((FileTime) Files.getAttribute(link, "unix:ctime", NOFOLLOW_LINKS)).toInstant();
    }

    private boolean haveChanged() throws IOException {
        var haproxy = new RecordingRuntimeApi().reply("show info", "Uptime_sec: 9\n");
        String config = "bind :443 ssl crt " + directory.resolve("etc/site.pem");
        return Certificates.scanForChanges(config, haproxy.connect(), loadedAt.plusSeconds(10))
                .get();
    }
}
