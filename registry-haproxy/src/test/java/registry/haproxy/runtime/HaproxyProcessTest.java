package registry.haproxy.runtime;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import java.io.IOException;
import java.lang.ProcessBuilder.Redirect;
import java.nio.file.Files;
import java.nio.file.Path;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import registry.common.task.Clock;
import registry.haproxy.config.ConfigReader;
import registry.haproxy.config.ControllerConfig;

class HaproxyProcessTest {
    @ParameterizedTest
    @CsvSource(delimiter = '|', textBlock = """
                    ''                                       | 5
                    a: {}                                    | 30
                    a: {drain: 1s}                           | 5
                    a: {drain: 1s}, b: {drain: 2m}, c: {}    | 120
                    a: {drain: 2m}, b: {drain: 0s}           | 5
                    a: {drain: 2m}, b: {single_writer: true} | 5
                    """)
    void stopWaitsForLongestDrainUnlessAServiceAllowsNone(String services, int seconds) {
        String text = """
                frontends: {f: {bind: ':80'}}
                publish: [{tag: t, frontend: f, host: '{name}.org'}]
                services: {%s}
                """.formatted(services);
        assertThat(HaproxyProcess.stopTimeout(
                        ConfigReader.parse(Path.of("/in.yaml"), text).services()))
                .hasSeconds(seconds);
    }

    /** The script loses the first signal, as HAProxy's master does for a few milliseconds of each reload. */
    @Test
    void repeatsRequestToStop(@TempDir Path directory) throws IOException {
        Path script = Files.writeString(directory.resolve("haproxy"), """
                #!/bin/sh
                trap 'trap "echo stopped; exit" USR1' USR1
                echo started
                while :; do sleep 0.1; done
                """);
        assertThat(script.toFile().setExecutable(true)).isTrue();
        ControllerConfig config = ConfigReader.parse(
                directory.resolve("in.yaml"),
                "haproxy: {binary: %s, socket: s}\nservices: {web: {}}".formatted(script));
        Path output = directory.resolve("output");
        var process = new HaproxyProcess(
                config.haproxy(), directory.resolve("m"), Redirect.appendTo(output.toFile()), Clock.SYSTEM);
        process.ensureRunning();
        await().until(() -> Files.readString(output).contains("started"));

        process.stop(config.services());

        assertThat(output).content().contains("stopped");
    }
}
