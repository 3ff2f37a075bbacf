package registry.haproxy.runtime;

import static org.assertj.core.api.Assertions.assertThat;

import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import registry.haproxy.RecordingRuntimeApi;

class ServerStateParserTest {
    private static long fingerprint(String row) {
        return ServerStateParser.fingerprint(
                RecordingRuntimeApi.HEADER + "3 a 1 srv1 10.0.0.9 2 0 1 9 80 6 0\n" + row);
    }

    @ParameterizedTest
    @CsvSource({
        "3 a 2 srv2 10.0.0.1 2 0 1 1000 80 6 0, true",
        "3 a 2 srv2 10.0.0.2 2 0 1 9 80 6 0, false",
        "3 a 2 srv2 10.0.0.1 0 0 1 9 80 6 0, false",
        "3 a 2 srv2 10.0.0.1 2 1 1 9 80 6 0, false",
        "3 a 2 srv2 10.0.0.1 2 0 2 9 80 6 0, false",
        "3 a 2 srv2 10.0.0.1 2 0 1 9 81 6 0, false",
        "3 a 2 srv2 10.0.0.1 2 0 1 9 80 8 0, false"
    })
    void fingerprintIgnoresOnlyElapsedTime(String row, boolean isSame) {
        assertThat(fingerprint(row) == fingerprint("3 a 2 srv2 10.0.0.1 2 0 1 9 80 6 0"))
                .isEqualTo(isSame);
    }
}
