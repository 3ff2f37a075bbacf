package registry.agent.log;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import registry.agent.config.AgentConfig.LogFile;
import registry.common.task.VirtualClock;

class RotatingFileTest {
    private static final Duration DAY = Duration.ofDays(1);

    @TempDir
    private Path directory;

    private final VirtualClock clock = new VirtualClock();

    RotatingFileTest() {
        clock.setNow(Instant.now());
    }

    @ParameterizedTest
    @CsvSource({
        "/var/log/, /var/log/consul.log",
        "/var/log/agent, /var/log/agent.log",
        "/var/log/agent.txt, /var/log/agent.txt",
        "/var/log.d/agent, /var/log.d/agent.log",
    })
    void derivesFileNameLikeConsul(String logFile, String path) {
        assertThat(RotatingFile.path(logFile)).isEqualTo(Path.of(path));
    }

    @Test
    void reportsPathAndReasonWhenDirectoryCannotBeCreated() throws IOException {
        Path file = Files.writeString(directory.resolve("taken"), "");
        assertThatThrownBy(() -> new RotatingFile(new LogFile(file + "/x/", 0, DAY, 0), clock).close())
                .isInstanceOf(IOException.class)
                .hasMessageMatching("failed to open log_file: " + file + "[/x]*: \\w.*");
    }

    @Test
    void rotatesWhenSizeLimitIsReached() throws IOException {
        log(new LogFile(directory + "/", 10, DAY, 0), "0123456789", "next", "last");
        assertThat(names()).hasSize(2).first().asString().matches("consul-\\d{19}\\.log");
        assertThat(directory.resolve(names().getFirst())).hasContent("0123456789");
        assertThat(directory.resolve("consul.log")).hasContent("next\nlast");
    }

    @Test
    void rotatesWhenSizeEqualsLimit() throws IOException {
        log(new LogFile(directory + "/", "full\n".length(), DAY, 0), "full", "next");
        assertThat(directory.resolve("consul.log")).hasContent("next");
    }

    @Test
    void rotatesWhenAgeLimitIsReached() throws IOException {
        var config = new LogFile(directory.resolve("a.txt").toString(), 0, DAY, 0);
        log(config, "old");
        log(config, "still the same");
        clock.setNow(Instant.now().plus(DAY));
        log(config, "new");
        assertThat(names()).hasSize(2);
        assertThat(directory.resolve(names().getFirst())).hasContent("old\nstill the same");
        assertThat(directory.resolve("a.txt")).hasContent("new");
    }

    @Test
    void rotatesAndKeepsLaterFilesAfterClockWasAhead() throws IOException {
        Instant start = clock.now();
        try (var file = new RotatingFile(new LogFile(directory + "/", 0, DAY, 1), clock)) {
            clock.setNow(start.plus(DAY.multipliedBy(365)));
            write(file, "ahead");
            clock.setNow(start);
            write(file, "corrected");
            clock.setNow(start.minusSeconds(5));
            write(file, "slightly behind");
            clock.setNow(start.plus(DAY));
            write(file, "next day");
        }
        assertThat(names())
                .hasSize(2)
                .first()
                .asString()
                .startsWith("consul-" + clock.now().getEpochSecond());
        assertThat(directory.resolve(names().getFirst())).hasContent("ahead\ncorrected\nslightly behind");
    }

    @Test
    void keepsLogFromBeforeBootIn1970() throws IOException {
        var config = new LogFile(directory + "/", 0, DAY, 1);
        Instant start = clock.now();
        log(config, "before");
        clock.setNow(Instant.EPOCH);
        try (var file = new RotatingFile(config, clock)) {
            write(file, "booted");
            clock.setNow(start.plusSeconds(60));
            write(file, "corrected");
        }
        assertThat(names()).hasSize(2);
        assertThat(directory.resolve(names().getFirst())).hasContent("before\nbooted");
    }

    @Test
    void limitsRotatedFilesIn1970() throws IOException {
        clock.setNow(Instant.EPOCH.plusSeconds(10));
        log(new LogFile(directory + "/", 1, DAY, 1), "1", "2", "3", "4");
        assertThat(names()).hasSize(2);
        assertThat(directory.resolve(names().getFirst())).hasContent("3");
    }

    @ParameterizedTest
    @CsvSource({"0, 4", "2, 2", "-1, 0"})
    void keepsConfiguredNumberOfRotatedFiles(int maxFiles, int kept) throws IOException {
        Files.writeString(directory.resolve("consul-mine.log"), "not a rotated file");
        log(new LogFile(directory + "/", 1, DAY, maxFiles), "1", "2", "3", "4", "5");
        List<String> rotated = names().stream()
                .filter(name -> name.matches("consul-\\d+\\.log"))
                .toList();
        assertThat(rotated).hasSize(kept);
        assertThat(names()).contains("consul.log", "consul-mine.log").hasSize(kept + 2);
        assertThat(directory.resolve("consul.log")).hasContent("5");
        if (kept > 0) {
            assertThat(directory.resolve(rotated.getLast())).as("the newest").hasContent("4");
        }
    }

    /** Simulates logrotate, which renames the log file and then signals the process to reopen it. */
    @Test
    void writesToRenamedFileUntilReopened() throws IOException {
        var config = new LogFile(directory.resolve("a.log").toString(), 0, DAY, 0);
        try (var file = new RotatingFile(config, clock)) {
            write(file, "one");
            Files.move(directory.resolve("a.log"), directory.resolve("a.log.1"));
            write(file, "two");
            file.requestReopen();
            write(file, "three");
        }
        assertThat(directory.resolve("a.log.1")).hasContent("one\ntwo");
        assertThat(directory.resolve("a.log")).hasContent("three");
    }

    @Test
    void reopeningDoesNotPreventRotation() throws IOException {
        var config = new LogFile(directory.resolve("a.log").toString(), 10, DAY, 0);
        try (var file = new RotatingFile(config, clock)) {
            write(file, "0123456");
            file.requestReopen();
            write(file, "more");
            file.requestReopen();
            write(file, "next");
        }
        assertThat(directory.resolve("a.log")).hasContent("next");
    }

    /**
     * Logging must continue if the file cannot be created again, for example because root owns the directory and the
     * agent runs as another user.
     */
    @Test
    void keepsWritingToRenamedFileWhenReopenFails() throws IOException {
        Path inner = Files.createDirectory(directory.resolve("inner"));
        var config = new LogFile(inner.resolve("a.log").toString(), 0, DAY, 0);
        try (var file = new RotatingFile(config, clock)) {
            write(file, "one");
            Files.move(inner, directory.resolve("moved"));
            file.requestReopen();
            write(file, "two");
        }
        assertThat(directory.resolve("moved/a.log")).hasContent("one\ntwo");
    }

    private void log(LogFile config, String... lines) throws IOException {
        try (var file = new RotatingFile(config, clock)) {
            for (String line : lines) {
                write(file, line);
            }
        }
    }

    private static void write(RotatingFile file, String line) throws IOException {
        file.write((line + "\n").getBytes(StandardCharsets.UTF_8));
    }

    private List<String> names() throws IOException {
        try (Stream<Path> files = Files.list(directory)) {
            return files.map(file -> file.getFileName().toString()).sorted().toList();
        }
    }
}
