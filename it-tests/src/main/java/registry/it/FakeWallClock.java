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
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import registry.common.harness.CleanupReaper;

/**
 * An adjustable wall clock for a child process. A test can move the clock forward or backward while
 * the process runs. Monotonic clocks are not affected. This class needs a C compiler to build its
 * {@code LD_PRELOAD} library from {@code clock.c}.
 */
final class FakeWallClock implements AutoCloseable {
    private final Path library;
    private final Path offsetFile;

    private FakeWallClock(Path library, Path offsetFile) {
        this.library = library;
        this.offsetFile = offsetFile;
    }

    /**
     * Returns a clock with an offset of zero, or empty if the {@code LD_PRELOAD} library cannot be
     * compiled.
     */
    static Optional<FakeWallClock> open() throws IOException {
        if (LibraryHolder.LIBRARY.isEmpty()) {
            return Optional.empty();
        }
        var clock =
                new FakeWallClock(
                        LibraryHolder.LIBRARY.get(),
                        Files.createTempFile("registry-clock", ".ahead"));
        CleanupReaper.deleteOnExit(clock.offsetFile);
        clock.setOffset(Duration.ZERO);
        return Optional.of(clock);
    }

    /** A holder that compiles the library on first use. */
    private static final class LibraryHolder {
        static final Optional<Path> LIBRARY = compile();
    }

    private static Optional<Path> compile() {
        try (InputStream in = FakeWallClock.class.getResourceAsStream("clock.c")) {
            Path directory = Files.createTempDirectory("registry-clock");
            CleanupReaper.deleteOnExit(directory);
            Path source = directory.resolve("clock.c");
            Files.copy(Objects.requireNonNull(in), source);
            return compile(source, directory.resolve("clock.so"));
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    private static Optional<Path> compile(Path source, Path compiled) {
        Launcher.Result result =
                Launcher.run(
                        List.of(
                                "sh",
                                "-c",
                                "cc -shared -fPIC -O2 -o \"$1\" \"$0\" -ldl",
                                source.toString(),
                                compiled.toString()),
                        Map.of(),
                        "");
        return result.exit() == 0 ? Optional.of(compiled) : Optional.empty();
    }

    /** Returns the environment variables that make a process use this clock. */
    Map<String, String> environment() {
        return Map.of("LD_PRELOAD", library.toString(), "REGISTRY_IT_CLOCK", offsetFile.toString());
    }

    /**
     * Sets the offset from the real time, truncated to seconds. A negative offset puts the clock
     * behind the real time. The change takes effect immediately.
     */
    void setOffset(Duration offset) {
        ByteBuffer seconds =
                ByteBuffer.allocate(Long.BYTES)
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
