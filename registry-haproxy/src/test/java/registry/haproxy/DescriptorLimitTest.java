package registry.haproxy;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import registry.haproxy.config.ConfigReader;

/** Tests for the file descriptor limit. HAProxy reserves a descriptor for each slot, even an unused one. */
@Tag("verify")
final class DescriptorLimitTest extends ControllerFixture {
    @Test
    void haproxyStartsWhenUnusedSlotsExceedItsDescriptorLimit() throws IOException {
        Path limited = directory.resolve("limited-haproxy");
        Files.writeString(limited, "#!/bin/sh\nulimit -n 250\nexec " + RealHaproxy.binary() + " \"$@\"\n");
        Files.setPosixFilePermissions(limited, PosixFilePermissions.fromString("rwx------"));
        for (int number = 1; number <= 100; number++) {
            registry.put("web", "w" + number, "127.0.1." + number, 9);
        }
        String text = text("web: {bind: '127.0.0.1:%d', check: {interval: 1m}}".formatted(frontend))
                .replace(RealHaproxy.binary(), limited + "\n  max_connections: 30");

        start(ConfigReader.parse(directory.resolve("input.yaml"), text));

        await().until(() -> loadedVersion() > 0);
        // If the registry responds late, HAProxy starts with fewer slots and is then reloaded.
        await().untilAsserted(() -> assertThat(file()).contains("server srv200 "));
        assertThat(file()).doesNotContain("server srv201 ");
    }
}
