package registry.common.net;

import static org.assertj.core.api.Assertions.assertThat;

import java.net.InetSocketAddress;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class IpAddressesTest {
    @ParameterizedTest
    @CsvSource({"10.0.0.1, 10.0.0.1:8300", "fd00::1, [fd00::1]:8300", "s1.example, s1.example:8300"})
    void formatsAndParsesHostWithPort(String host, String text) {
        assertThat(IpAddresses.withPort(host, 8300)).isEqualTo(text);
        assertThat(IpAddresses.socketAddress(text)).isEqualTo(new InetSocketAddress(host, 8300));
    }
}
