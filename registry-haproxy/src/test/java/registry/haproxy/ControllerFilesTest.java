package registry.haproxy;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;
import static registry.testsupport.Waits.awaitWakeUp;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import registry.haproxy.config.ConfigReader;
import registry.haproxy.config.ControllerConfig;

/** Tests for user-managed configuration files, certificate renewal, and path settings that change only at startup. */
@Tag("verify")
final class ControllerFilesTest extends ControllerFixture {
    @Test
    void userFilesAndRulesTakePrecedence() throws Exception {
        Files.writeString(directory.resolve("own.cfg"), """
                global
                    hard-stop-after 12h
                    maxconn 500
                backend acme
                    mode http
                    http-request return status 200 content-type text/plain string "challenge"
                """);
        try (var one = new BackendServer("one")) {
            registry.put("web", "w1", "127.0.0.1", one.port());
            String routes = "route: [{frontend: entrance, paths: /x}, {frontend: more, hosts: b}]";
            String text = text("web: {" + routes + "}")
                    .replace("  config:", "  files: [own.cfg, haproxy.cfg]\n  config:")
                    .replace("frontends:\n", """
                                    frontends:
                                      more: {bind: "127.0.0.1:%d"}
                                    """.formatted(sharedFrontend))
                    .replace(
                            "  entrance:\n",
                            "  entrance:\n    frontend: use_backend acme if { path_beg /.well-known/ }\n");
            start(ConfigReader.parse(directory.resolve("in.yaml"), text));
            awaitUp(one.port());
            await().until(() -> httpGet(frontend, "a", "/x").endsWith("one"));
            assertThat(httpGet(sharedFrontend, "b", "/")).endsWith("one");
            assertThat(httpGet(frontend, "a", "/.well-known/1")).endsWith("challenge");
            assertThat(httpGet(frontend, "a", "/")).startsWith("HTTP/1.1 404").endsWith("no route");
            assertThat(file()).doesNotContain("hard-stop-after", "    maxconn");
        }
    }

    @Test
    void reloadKeepsStartupPathsAndAppliesOtherChanges() throws Exception {
        registry.put("web", "w1", "127.0.0.1", 20001);
        start(web(""));
        awaitServing(20001);
        String text = text(web("balance: leastconn"))
                .replace("socket: ha.sock", "socket: moved.sock")
                .replace("data_dir: data", "data_dir: moved");
        ControllerConfig changed = ConfigReader.parse(directory.resolve("input.yaml"), text);
        assertThat(changed.changedStartupKeys(config(web(""))))
                .containsExactly("data_dir", "haproxy.socket", "haproxy.state_file");

        controller.updateConfig(changed);
        await().until(() -> file().contains("balance leastconn"));
        assertThat(file()).doesNotContain(directory.resolve("moved").toString());
        registry.put("web", "w2", "127.0.0.1", 20002);
        awaitServing(20001, 20002);
    }

    @Test
    void reloadsWhenCertificateChanges() throws Exception {
        Path certificate = directory.resolve("own.pem");
        TestCertificate.write(certificate, directory.resolve("ca.pem"));
        registry.put("web", "w1", "127.0.0.1", 20001);
        String service = web("tls: {certificate: own.pem}");
        start(service);
        awaitServing(20001);
        String before = serial(certificate);
        Path renewed = Files.createDirectory(directory.resolve("renewed")).resolve("own.pem");
        TestCertificate.write(renewed, directory.resolve("ca.pem"));
        Files.move(renewed, certificate, StandardCopyOption.REPLACE_EXISTING);
        // Certificates are checked once a minute and whenever the configuration is reloaded.
        controller.updateConfig(config(service));
        awaitWakeUp()
                .until(() ->
                        !serial(certificate).isEmpty() && !serial(certificate).equals(before));
    }

    @Test
    void reloadsWhenCaOfInstancesChanges() throws Exception {
        TestCertificate.write(directory.resolve("own.pem"), directory.resolve("ca.pem"));
        String service = web("server_tls: {ca: ca.pem}");
        start(service);
        long before = await().until(this::loadedVersion, version -> version > 0);
        Path renewed = Files.createDirectory(directory.resolve("renewed"));
        TestCertificate.write(renewed.resolve("own.pem"), renewed.resolve("ca.pem"));

        Files.move(renewed.resolve("ca.pem"), directory.resolve("ca.pem"), StandardCopyOption.REPLACE_EXISTING);
        controller.updateConfig(config(service));

        await().until(this::loadedVersion, version -> version > 0 && version != before);
    }

    private String serial(Path certificate) throws IOException {
        return RealHaproxy.send(directory.resolve("ha.sock"), "show ssl cert " + certificate)
                .orElse("")
                .lines()
                .filter(line -> line.startsWith("Serial: "))
                .findFirst()
                .orElse("");
    }
}
