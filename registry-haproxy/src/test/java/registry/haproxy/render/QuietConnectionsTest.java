package registry.haproxy.render;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Map;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import registry.haproxy.RealHaproxy;
import registry.haproxy.config.ConfigReader;
import registry.haproxy.config.ControllerConfig;

@Tag("verify")
class QuietConnectionsTest {
    @TempDir
    private Path directory;

    @ParameterizedTest
    @CsvSource(delimiter = '|', textBlock = """
            true  | ''                            | TCP                                | ''
            true  | timeout: {connect: 1s}        | TCP, backend: [timeout queue 1s]   | ''
            true  | ''                            | ''                                 | listen db;bind :1;@servers db
            true  | ''                            | TCP                                | listen a;bind :1;timeout client 1s
            true  | ''                            | TCP                                | frontend a;mode http;bind :1;timeout client 1s;use_backend %[path]
            false | ''                            | bind: ":2"                         | ''
            false | timeout: {client: 50s}        | TCP                                | ''
            false | timeout: {server: 1s}         | TCP                                | ''
            false | defaults: [timeout tunnel 1s] | TCP                                | ''
            false | defaults: [timeout client 1s] | TCP                                | ''
            false | defaults: [mode http]         | TCP, frontend: [timeout client 1s] | ''
            false | ''                            | TCP, frontend: [timeout client 1s] | ''
            false | ''                            | TCP, backend: [timeout server 1s]  | ''
            false | ''                            | TCP, backend: [timeout tunnel 1s]  | ''
            false | ''                            | TCP                                | defaults;timeout server 1s
            false | ''                            | ''                                 | listen db;bind :1;@servers db;timeout client 1s
            false | ''                            | TCP                                | frontend a;bind :1;timeout client 1s;default_backend db
            """)
    void keepsTcpConnectionsOpenUnlessUserHasSetTimeout(
            boolean isKeptOpen, String haproxy, String service, String sections) throws IOException {
        Files.writeString(directory.resolve("t"), "defaults\n@defaults\n" + sections.replace(';', '\n'));
        ControllerConfig config = ConfigReader.parse(
                directory.resolve("in.yaml"),
                "haproxy: {config: haproxy.cfg, template: t, binary: '%s', %s}\nservices: {db: {%s}}"
                        .formatted(RealHaproxy.binary(), haproxy, service.replace("TCP", "mode: tcp, bind: ':2'")));

        String text = Rendering.render(new ConfigRenderer(config), 1, Map.of());

        String[] lines = {"timeout tunnel 8h", "option clitcpka", "option srvtcpka", "client-fin", "server-fin"};
        if (isKeptOpen) {
            assertThat(text).contains(lines);
            assertThat(ConfigFile.validationError(config)).isNull();
        } else {
            assertThat(text).doesNotContain(lines);
        }
    }
}
