package registry.haproxy;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import java.io.IOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/** Runs {@code reload} against a controller in another process. */
@Tag("verify")
final class ReloadCommandTest extends ControllerFixture {
    @Test
    void succeedsOnlyIfEditIsLive() throws Exception {
        try (var one = new BackendServer("one");
                var two = new BackendServer("two")) {
            registry.put("web", "w1", "127.0.0.1", one.port());
            registry.put("shop", "s1", "127.0.0.1", two.port());
            assertThat(reload(text(web("")))).startsWith("1 ").contains("is not running");
            Process process = command("run", "-exec")
                    .redirectOutput(directory.resolve("log").toFile())
                    .start();
            try {
                awaitUp(one.port());
                assertThat(reload(text(web("service: shop")))).startsWith("0 ");
                assertThat(httpGet(frontend, "x", "/")).endsWith("two");

                assertThat(reload(text(web("backend: typo")))).startsWith("1 ").contains("typo", "keeps trying");
                assertThat(status()).contains("the edit is not applied");

                String withPort;
                try (var used = new ServerSocket(0, 1, InetAddress.getLoopbackAddress())) {
                    withPort = text(web("") + "shop: {bind: '127.0.0.1:%d'}".formatted(used.getLocalPort()));
                    assertThat(reload(withPort)).startsWith("1 ").contains("could not load", "reload again");
                    await().until(() -> httpGet(frontend, "x", "/").endsWith("two"));
                }
                assertThat(reload(withPort)).startsWith("0 ");
                assertThat(httpGet(frontend, "x", "/")).endsWith("one");

                assertThat(reload(withPort.replace("ha.sock", "moved.sock")))
                        .startsWith("1 ")
                        .contains("restart registry-haproxy to apply haproxy.socket");
            } finally {
                process.destroy();
                process.waitFor();
            }
        }
    }

    @Test
    void refusedEditDoesNotDelayRenewedCertificate() throws Exception {
        Path certificate = directory.resolve("own.pem");
        TestCertificate.write(certificate, directory.resolve("ca.pem"));
        start(web("tls: {certificate: own.pem}"));
        await().until(() -> status().contains("\"inSync\": true"));
        String before = await().until(() -> serial(certificate), serial -> !serial.isEmpty());
        Path renewed = Files.createDirectory(directory.resolve("renewed")).resolve("own.pem");
        TestCertificate.write(renewed, directory.resolve("ca.pem"));
        Files.move(renewed, certificate, StandardCopyOption.REPLACE_EXISTING);

        controller.updateConfig(config(web("tls: {certificate: own.pem}\nbackend: typo")));

        await().until(() -> serial(certificate), serial -> !serial.isEmpty() && !serial.equals(before));
        await().until(() -> status().contains("typo"));
    }

    private String serial(Path certificate) throws IOException {
        return RealHaproxy.send(directory.resolve("ha.sock"), "show ssl cert " + certificate)
                .flatMap(reply -> reply.lines()
                        .filter(line -> line.startsWith("Serial: "))
                        .findFirst())
                .orElse("");
    }

    /** Writes the file, and returns the exit code and the output of the command. */
    private String reload(String text) throws Exception {
        Files.writeString(directory.resolve("input.yaml"), text);
        Process process = command("reload").start();
        String output = new String(process.getInputStream().readAllBytes(), StandardCharsets.UTF_8);
        return process.waitFor() + " " + output;
    }

    private ProcessBuilder command(String... arguments) {
        List<String> command = new ArrayList<>(List.of(
                System.getProperty("java.home") + "/bin/java",
                "-cp",
                System.getProperty("java.class.path"),
                "-XX:TieredStopAtLevel=1",
                "--enable-native-access=ALL-UNNAMED",
                HaproxyMain.class.getName()));
        command.addAll(List.of(arguments));
        command.add("-config=" + directory.resolve("input.yaml"));
        return new ProcessBuilder(command).redirectErrorStream(true);
    }
}
