package registry.haproxy;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;
import static registry.testsupport.Waits.awaitWakeUp;

import ch.qos.logback.classic.Level;
import ch.qos.logback.classic.Logger;
import ch.qos.logback.classic.spi.ILoggingEvent;
import ch.qos.logback.core.AppenderBase;
import java.io.IOException;
import java.lang.ProcessBuilder.Redirect;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;
import org.slf4j.LoggerFactory;
import registry.haproxy.config.ControllerConfig;
import registry.haproxy.config.StoredJson;
import registry.haproxy.reconcile.Reconciler;
import registry.haproxy.status.EditVerdict;

/** Tests the {@code reload} command, and the verdicts for which it waits. */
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

                assertThat(reload(text(web("backend: typo")))).startsWith("1 ").contains("typo", "reload again");
                assertThat(status()).contains("the edit is not applied");

                for (String invalid : List.of(text(web("balanse: first\nslotz: 8")), text(web("")) + "[")) {
                    assertThat(reload(invalid)).startsWith("2 ");
                    assertThat(status())
                            .contains("the edit is not applied: " + directory.resolve("input.yaml"))
                            .doesNotContain("slotz");
                    assertThat(reload(text(web("service: shop")))).startsWith("0 ");
                    assertThat(status()).contains("\"problem\": null");
                }

                assertThat(reload(("# M\u00fcller\n" + text(web(""))).getBytes(StandardCharsets.ISO_8859_1)))
                        .startsWith("2 ");
                assertThat(status()).contains("the edit is not applied", "UTF-8");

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

    @Test
    void succeedsOnlyIfCertificateOnDiskIsServed() throws Exception {
        Path certificate = directory.resolve("own.pem");
        TestCertificate.write(certificate, directory.resolve("ca.pem"));
        ControllerConfig config = config(web("tls: {certificate: own.pem}"));
        start(config);
        assertThat(awaitVerdict(0).live()).isTrue();
        String before = serial(certificate);

        Files.delete(certificate);
        assertThat(submit(config).reason()).contains("is blocked", "own.pem");
        Files.writeString(certificate, "no key");
        assertThat(submit(config).reason()).contains("is blocked", "own.pem");

        Path renewed = Files.createDirectory(directory.resolve("renewed")).resolve("own.pem");
        TestCertificate.write(renewed, directory.resolve("ca.pem"));
        Files.move(renewed, certificate, StandardCopyOption.REPLACE_EXISTING);
        assertThat(submit(config).live()).isTrue();
        assertThat(serial(certificate)).isNotEmpty().isNotEqualTo(before);
    }

    @Test
    void waitsForSwitchOfTrafficButNotForUnhealthyInstance() throws Exception {
        try (var blue = new BackendServer("blue");
                var green = new BackendServer("green")) {
            String meta = "\"Meta\":{\"color\":\"%s\"}";
            registry.putWith("web", "b", blue.port(), meta.formatted("blue"));
            registry.putWith("web", "g", green.port(), meta.formatted("green"));
            registry.putWith("web", "r", RealHaproxy.freePort(), meta.formatted("red"));
            String split = "split: [{meta: {color: %s}, percent: 100}]";
            start(web(split.formatted("blue")));
            assertThat(awaitVerdict(0).live()).isTrue();

            for (String color : List.of("green", "blue")) {
                assertThat(submit(config(web(split.formatted(color)))).live()).isTrue();
                assertThat(httpGet(frontend, "x", "/")).endsWith(color);
            }
            assertThat(submit(config(web(split.formatted("red")))).live()).isTrue();
        }
    }

    @Test
    void doesNotWaitForServerThatIsDownThroughTrack() throws Exception {
        registry.put("web", "w1", "127.0.0.1", RealHaproxy.freePort());
        registry.put("shop", "s1", "127.0.0.1", RealHaproxy.freePort());
        ControllerConfig config = config(web("") + "shop: {check: {type: none}, server_options: track web/srv1}");
        start(config);
        assertThat(awaitVerdict(0).live()).isTrue();
        await().until(() -> RealHaproxy.send(directory.resolve("ha.sock"), "show servers state shop")
                .orElse("")
                .contains(" srv1 127.0.0.1 0 "));

        assertThat(submit(config).live()).isTrue();
    }

    /** A controller that is killed before the request must try the edit at its next start. */
    @Test
    void editCountsAsTriedOnlyAfterReloadIsRequested() throws Exception {
        start(web(""));
        assertThat(awaitVerdict(0).live()).isTrue();
        Path tried = directory.resolve("data/tried-edit.json");
        // The logger is shared with concurrent tests, whose versions differ.
        Map<String, Boolean> wasTriedByMessage = new ConcurrentHashMap<>();
        var appender = new AppenderBase<ILoggingEvent>() {
            @Override
            protected void append(ILoggingEvent event) {
                wasTriedByMessage.putIfAbsent(event.getFormattedMessage(), Files.exists(tried));
            }
        };
        var logger = (Logger) LoggerFactory.getLogger(Reconciler.class);
        Level level = logger.getLevel();
        logger.setLevel(Level.INFO);
        appender.start();
        logger.addAppender(appender);
        try {
            assertThat(submit(config(web("backend: [retries 7]"))).live()).isTrue();
        } finally {
            logger.detachAppender(appender);
            logger.setLevel(level);
        }

        assertThat(wasTriedByMessage).containsEntry("reloading HAProxy: config_version=" + loadedVersion(), false);
    }

    /** From another container, the lock shows a running controller, but its process ID means nothing. */
    @Test
    void printsErrorOfInvalidFileWithoutWaitingForControllerThatItCannotSignal() throws Exception {
        Path data = Files.createDirectory(directory.resolve("data"));
        StoredJson.write(data.resolve("edit.json"), new EditVerdict(Integer.MAX_VALUE, 0, null, true, null));
        Files.writeString(directory.resolve("input.yaml"), text(web("balanse: first")));
        try (var _ = HaproxyController.lock(data)) {
            Process process = command("reload").start();
            try {
                awaitWakeUp().until(() -> !process.isAlive());
                assertThat(process.exitValue()).isEqualTo(2);
            } finally {
                process.destroy();
            }
        }
    }

    @ParameterizedTest
    @CsvSource({"default_backend web, http-request deny, 1", "'', '', 0"})
    void restartReloadsHaproxyOnlyAfterManualChange(String line, String replacement, int reloads) throws Exception {
        try (var one = new BackendServer("one")) {
            registry.put("web", "w1", "127.0.0.1", one.port());
            start(web(""));
            assertThat(awaitVerdict(0).live()).isTrue();
            controller.detach();
            Files.writeString(directory.resolve("haproxy.cfg"), file().replace(line, replacement));
            reload();

            start(web(""));

            assertThat(awaitVerdict(0).live()).isTrue();
            assertThat(httpGet(frontend, "x", "/")).endsWith("one");
            assertThat(controller.report().path("reloads").asInt()).isEqualTo(reloads);
        }
    }

    /** HAProxy and another server swap their ports, and the host then reboots. */
    @ParameterizedTest
    @ValueSource(booleans = {true, false})
    void editThatFailedToLoadIsUsedIfAcceptedPortIsTaken(boolean supervise) throws Exception {
        start(web(""));
        assertThat(awaitVerdict(0).live()).isTrue();
        int port = RealHaproxy.freePort();
        ControllerConfig swapped = config("web: {bind: '127.0.0.1:%d'}".formatted(port));
        try (var _ = new ServerSocket(port, 1, InetAddress.getLoopbackAddress())) {
            assertThat(submit(swapped).reason()).contains("could not load");
        }
        controller.close();

        try (var _ = new ServerSocket(frontend, 1, InetAddress.getLoopbackAddress())) {
            controller = new HaproxyController(swapped, supervise, Redirect.DISCARD);
            controller.start();

            await().until(() -> file().contains(":" + port) && RealHaproxy.isListening(port) == supervise);
        }
    }

    private EditVerdict submit(ControllerConfig config) {
        long reading = EditVerdict.read(config.dataDir()).reading() + 1;
        controller.updateConfig(config);
        return awaitVerdict(reading);
    }

    private EditVerdict awaitVerdict(long reading) {
        return await().until(
                        () -> EditVerdict.read(directory.resolve("data")),
                        verdict -> verdict != null
                                && verdict.reading() == reading
                                && (verdict.live() || verdict.reason() != null));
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
        return reload(text.getBytes(StandardCharsets.UTF_8));
    }

    private String reload(byte[] contents) throws Exception {
        Files.write(directory.resolve("input.yaml"), contents);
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
