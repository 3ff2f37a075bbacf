package registry.haproxy.runtime;

import static org.assertj.core.api.Assertions.assertThat;

import java.nio.file.Path;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import registry.haproxy.config.ConfigReader;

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
}
