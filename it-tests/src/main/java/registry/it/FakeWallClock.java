package registry.it;

import java.io.IOException;
import java.io.InputStream;
import java.io.UncheckedIOException;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.nio.channels.FileChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import org.jspecify.annotations.Nullable;
import registry.common.harness.CleanupReaper;
import registry.testsupport.Prerequisites;

/**
 * An adjustable wall clock for a child process. A test can move the clock forward or backward while the process runs.
 * Monotonic clocks are not affected. This class needs a C compiler to build its {@code LD_PRELOAD} library from
 * {@code clock.c}.
 */
final class FakeWallClock implements AutoCloseable {
    private static @Nullable Path compiledLibrary;

    private final Path library;
    private final Path offsetFile;

    private FakeWallClock(Path library, Path offsetFile) {
        this.library = library;
        this.offsetFile = offsetFile;
    }

    /**
     * Returns a clock with an offset of zero.
     *
     * @throws IllegalStateException if the {@code LD_PRELOAD} library cannot be compiled or does not change the time
     *     that a process sees
     */
    static FakeWallClock open() throws IOException {
        var clock = new FakeWallClock(library(), Files.createTempFile("registry-clock", ".ahead"));
        CleanupReaper.deleteOnExit(clock.offsetFile);
        clock.verify();
        clock.setOffset(Duration.ZERO);
        return clock;
    }

    /** The dynamic linker only warns about a library that it cannot preload. */
    private void verify() {
        setOffset(Duration.ofDays(2));
        Launcher.Result date = Launcher.run(List.of("date", "+%s"), environment(), "");
        Instant seen = Instant.ofEpochSecond(Long.parseLong(date.out().strip()));
        if (seen.isBefore(Instant.now().plus(Duration.ofDays(1)))) {
            throw new IllegalStateException(library + " did not change the clock: " + date.err());
        }
    }

    private static synchronized Path library() throws IOException {
        if (compiledLibrary == null) {
            compiledLibrary = compile();
        }
        return compiledLibrary;
    }

    private static Path compile() throws IOException {
        Prerequisites.requirePrograms("cc");
        Path directory = Files.createTempDirectory("registry-clock");
        CleanupReaper.deleteOnExit(directory);
        Path source = directory.resolve("clock.c");
        try (InputStream in = FakeWallClock.class.getResourceAsStream("clock.c")) {
            Files.copy(Objects.requireNonNull(in), source);
        }
        Path compiled = directory.resolve("clock.so");
        String command = "cc -shared -fPIC -O2 -o \"$1\" \"$0\" -ldl";
        Launcher.Result result =
                Launcher.run(List.of("sh", "-c", command, source.toString(), compiled.toString()), Map.of(), "");
        if (result.exit() != 0) {
            throw new IllegalStateException("failed to compile clock.c; install gcc and libc6-dev: " + result.all());
        }
        return compiled;
    }

    /** Returns the environment variables that make a process use this clock. */
    Map<String, String> environment() {
        return Map.of("LD_PRELOAD", library.toString(), "REGISTRY_IT_CLOCK", offsetFile.toString());
    }

    /**
     * Sets the offset from the real time, truncated to seconds. A negative offset puts the clock behind the real time.
     * The change takes effect immediately.
     */
    void setOffset(Duration offset) {
        ByteBuffer seconds = ByteBuffer.allocate(Long.BYTES)
                .order(ByteOrder.nativeOrder())
                .putLong(offset.toSeconds())
                .flip();
        try (var file = FileChannel.open(offsetFile, StandardOpenOption.WRITE)) {
            file.write(seconds, 0);
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    @Override
    public void close() throws IOException {
        Files.deleteIfExists(offsetFile);
    }
}
