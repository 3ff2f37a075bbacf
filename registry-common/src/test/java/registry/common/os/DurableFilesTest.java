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
import registry.testsupport.FileSyncs;

class DurableFilesTest {
    @TempDir
    private Path dir;

    @Test
    void errorMessageIncludesFileAndReason() throws IOException {
        Path file = Files.createFile(dir.resolve("file"));
        Path missing = dir.resolve("none");
        assertThat(errorMessageOf(() -> DurableFiles.open(missing))).isEqualTo(missing + ": no such file or directory");
        assertThat(errorMessageOf(() -> DurableFiles.open(dir))).isEqualTo(dir + ": is a directory");
        assertThat(errorMessageOf(() -> Files.createDirectories(file)))
                .isEqualTo(file + ": exists and is not a directory");
        assertThat(errorMessageOf(() -> Files.delete(dir))).isEqualTo(dir + ": the directory is not empty");
        assertThat(errorMessageOf(() -> Files.createFile(file.resolve("x")))).isEqualTo(file + "/x: Not a directory");
        assertThat(DurableFiles.explain(new IOException("broken"))).isEqualTo("broken");
    }

    @Test
    void replaceSyncsTheContentAndThenTheDirectory() throws Exception {
        Path file = Files.writeString(dir.resolve("file"), "old");

        assertThat(FileSyncs.during(dir, () -> DurableFiles.replace(file, new byte[] {'n'})))
                .containsExactly("write file.new", "sync file.new", "sync .");
        assertThat(file).hasContent("n");
    }

    @Test
    void replaceSyncsTheParentOfEachNewDirectory() throws Exception {
        Path file = dir.resolve("a/b/file");

        assertThat(FileSyncs.during(dir, () -> DurableFiles.replace(file, new byte[1])))
                .containsExactly("sync .", "sync a", "write a/b/file.new", "sync a/b/file.new", "sync a/b");
    }

    @Test
    void creatingPrivateDirectorySyncsItsParent() throws Exception {
        assertThat(FileSyncs.during(dir, () -> PrivateFiles.createDirectory(dir.resolve("a"))))
                .containsExactly("sync .");
    }

    private static String errorMessageOf(ThrowingCallable operation) {
        IOException failure = catchThrowableOfType(IOException.class, operation);
        return DurableFiles.explain(new UncheckedIOException(failure));
    }
}
