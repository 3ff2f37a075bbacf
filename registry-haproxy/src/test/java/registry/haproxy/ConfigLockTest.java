package registry.haproxy;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class ConfigLockTest {
    @ParameterizedTest
    @CsvSource({"rwxr-xr-x, rw-------", "rwxrwxr-x, rw-rw----", "rwxrwxrwx, rw-rw-rw-"})
    void opensLockOnlyToUsersWhoCanWriteToDirectory(String permissions, String expected, @TempDir Path directory)
            throws IOException {
        Files.setPosixFilePermissions(directory, PosixFilePermissions.fromString(permissions));
        Path config = directory.resolve("haproxy.cfg");

        try (var _ = ConfigLock.acquire(config)) {
            assertThat(Files.getPosixFilePermissions(directory.resolve("haproxy.cfg.lock")))
                    .isEqualTo(PosixFilePermissions.fromString(expected));
            assertThatThrownBy(() -> ConfigLock.acquire(config)).hasMessageContaining("another registry-haproxy");
        }
    }
}
