package registry.haproxy;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import registry.haproxy.config.ConfigReader;
import registry.testsupport.Prerequisites;
import registry.testsupport.RequiresPrograms;

/** Tests an HAProxy whose master runs as another user than the controller, as in a container of its own. */
@Tag("verify")
@RequiresPrograms("setpriv")
final class UnprivilegedHaproxyTest extends ControllerFixture {
    private static final int OWNER = 40_001;
    private static final int HAPROXY = 40_002;

    @Test
    void reloadsPrivateFilesThroughItsGroup() throws Exception {
        if (!System.getProperty("user.name").equals("root")) {
            throw Prerequisites.unmet("this test requires root");
        }
        chmod(directory, "rwxrwxrwx");
        chmod(Files.createDirectory(directory.resolve("data")), "rwxrwxrwx");
        // The controller runs "haproxy -W -c" as its own user.
        Path binary = Files.writeString(directory.resolve("haproxy"), """
                #!/bin/sh
                [ "$2" = -c ] && exec %2$s "$@"
                exec setpriv --reuid %1$d --regid %1$d --clear-groups %2$s "$@"
                """.formatted(HAPROXY, RealHaproxy.binary()));
        chmod(binary, "rwx------");
        Path file = Files.writeString(directory.resolve("haproxy.cfg"), "# written by hand\n");
        chmod(file, "rw-r--r--");
        Files.setAttribute(file, "unix:uid", OWNER);
        Files.setAttribute(file, "unix:gid", HAPROXY);
        Path source = directory.resolve("in.yaml");

        try (var one = new BackendServer("one")) {
            registry.put("web", "w1", "127.0.0.1", one.port());
            for (String secret : new String[] {"first", "second"}) {
                String service = "web: {route: {frontend: entrance}, backend: [http-response set-header Secret %s]}";
                Files.writeString(
                        source, text(service.formatted(secret)).replace(RealHaproxy.binary(), binary.toString()));
                chmod(source, "rw-------");
                if (controller == null) {
                    start(ConfigReader.read(source));
                } else {
                    controller.updateConfig(ConfigReader.read(source));
                }

                await().untilAsserted(() -> assertThat(httpGet(frontend, "x", "/"))
                        .contains("secret: " + secret)
                        .endsWith("one"));
                assertThat(Files.getPosixFilePermissions(file)).isEqualTo(PosixFilePermissions.fromString("rw-r-----"));
                assertThat(Files.getAttribute(file, "unix:uid")).isEqualTo(OWNER);
                assertThat(Files.getAttribute(file, "unix:gid")).isEqualTo(HAPROXY);
            }
            assertThat(Files.getAttribute(Path.of("/proc/" + processes().pid()), "unix:uid"))
                    .isEqualTo(HAPROXY);
        }
    }

    private static void chmod(Path file, String permissions) throws Exception {
        Files.setPosixFilePermissions(file, PosixFilePermissions.fromString(permissions));
    }
}
