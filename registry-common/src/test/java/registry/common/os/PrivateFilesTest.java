package registry.common.os;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.io.OutputStream;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class PrivateFilesTest {
    @TempDir private Path dir;

    private static String rights(Path path) throws IOException {
        return PosixFilePermissions.toString(Files.getPosixFilePermissions(path));
    }

    @Test
    void aLinkThatWaitsForTheFileIsReplaced() throws IOException {
        Path trap = Files.createFile(dir.resolve("trap"));
        Path file = Files.createSymbolicLink(dir.resolve("file"), trap);
        try (OutputStream out = PrivateFiles.create(file)) {
            out.write('x');
        }
        assertThat(trap).isEmptyFile();
        assertThat(Files.isRegularFile(file, LinkOption.NOFOLLOW_LINKS)).isTrue();
        assertThat(rights(file)).isEqualTo("rw-------");
    }

    @Test
    void aDirectoryThatWasOpenIsClosed() throws IOException {
        Path open = Files.createDirectory(dir.resolve("open"));
        Files.setPosixFilePermissions(open, PosixFilePermissions.fromString("rwxrwxr-x"));
        PrivateFiles.createDirectory(open);
        PrivateFiles.createDirectory(dir.resolve("a/b"));
        assertThat(rights(open)).isEqualTo("rwx------");
        assertThat(rights(dir.resolve("a/b"))).isEqualTo("rwx------");
    }
}
