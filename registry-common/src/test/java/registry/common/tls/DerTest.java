package registry.common.tls;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.HexFormat;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class DerTest {
    @ParameterizedTest
    @CsvSource({"0, 0400", "127, 047f", "128, 048180", "255, 0481ff", "256, 04820100", "65536, 0483010000"})
    void encodesLengthInFewestBytes(int length, String hex) {
        byte[] header = HexFormat.of().parseHex(hex);
        byte[] element = Der.element(Der.OCTET_STRING, new byte[length]);

        assertThat(element).startsWith(header).hasSize(header.length + length);
        assertThat(Der.contentOffset(element)).isEqualTo(header.length);
    }
}
