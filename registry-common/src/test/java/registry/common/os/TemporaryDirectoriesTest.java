package registry.common.os;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

class TemporaryDirectoriesTest {
    @Test
    void usesAbsoluteOrRelativeTmpdir(@TempDir Path tmpdir) throws IOException {
        assertCreatedIn(tmpdir, tmpdir.toString());
        assertCreatedIn(tmpdir, Path.of("").toAbsolutePath().relativize(tmpdir).toString());
    }

    /** Includes {@code /sys}, in which even root cannot create a directory. */
    @ParameterizedTest
    @ValueSource(strings = {"", "/missing/directory", "missing", "/etc/passwd", "/sys", "\0"})
    void fallsBackIfTmpdirIsUnusable(String tmpdir) throws IOException {
        assertCreatedIn(Path.of(System.getProperty("java.io.tmpdir")), tmpdir);
    }

    private static void assertCreatedIn(Path parent, String tmpdir) throws IOException {
        Path directory = TemporaryDirectories.create(tmpdir, "test-");
        try {
            assertThat(directory).isAbsolute().hasParent(parent);
            assertThat(Files.getPosixFilePermissions(directory))
                    .isEqualTo(PosixFilePermissions.fromString("rwx------"));
        } finally {
            Files.delete(directory);
        }
    }
}
