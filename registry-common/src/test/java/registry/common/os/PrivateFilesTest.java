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
    @TempDir
    private Path dir;

    private static String permissions(Path path) throws IOException {
        return PosixFilePermissions.toString(Files.getPosixFilePermissions(path));
    }

    @Test
    void replacesExistingSymlinkInsteadOfFollowingIt() throws IOException {
        Path linkTarget = Files.createFile(dir.resolve("trap"));
        Path file = Files.createSymbolicLink(dir.resolve("file"), linkTarget);
        try (OutputStream out = PrivateFiles.create(file)) {
            out.write('x');
        }
        assertThat(linkTarget).isEmptyFile();
        assertThat(Files.isRegularFile(file, LinkOption.NOFOLLOW_LINKS)).isTrue();
        assertThat(permissions(file)).isEqualTo("rw-------");
    }

    @Test
    void restrictsPermissionsOfNewAndExistingDirectories() throws IOException {
        Path open = Files.createDirectory(dir.resolve("open"));
        Files.setPosixFilePermissions(open, PosixFilePermissions.fromString("rwxrwxr-x"));
        PrivateFiles.createDirectory(open);
        PrivateFiles.createDirectory(dir.resolve("a/b"));
        assertThat(permissions(open)).isEqualTo("rwx------");
        assertThat(permissions(dir.resolve("a/b"))).isEqualTo("rwx------");
    }
}
