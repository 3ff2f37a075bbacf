package registry.common.os;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.catchThrowableOfType;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import org.assertj.core.api.ThrowableAssert.ThrowingCallable;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class DurableFilesTest {
    @TempDir private Path dir;

    @Test
    void anErrorNamesTheFileAndTheReason() throws IOException {
        Path file = Files.createFile(dir.resolve("file"));
        Path none = dir.resolve("none");
        assertThat(explained(() -> DurableFiles.open(none)))
                .isEqualTo(none + ": no such file or directory");
        assertThat(explained(() -> DurableFiles.open(dir))).isEqualTo(dir + ": is a directory");
        assertThat(explained(() -> Files.createDirectories(file)))
                .isEqualTo(file + ": exists and is not a directory");
        assertThat(explained(() -> Files.delete(dir)))
                .isEqualTo(dir + ": the directory is not empty");
        assertThat(explained(() -> Files.createFile(file.resolve("x"))))
                .isEqualTo(file + "/x: Not a directory");
        assertThat(DurableFiles.explain(new IOException("broken"))).isEqualTo("broken");
    }

    private static String explained(ThrowingCallable use) {
        IOException failure = catchThrowableOfType(IOException.class, use);
        return DurableFiles.explain(new UncheckedIOException(failure));
    }
}
