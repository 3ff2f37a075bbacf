package registry.common.net;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.net.InetSocketAddress;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

class IpAddressesTest {
    @ParameterizedTest
    @CsvSource({"10.0.0.1, 10.0.0.1:8300", "fd00::1, [fd00::1]:8300", "s1.example, s1.example:8300"})
    void formatsAndParsesHostWithPort(String host, String text) {
        assertThat(IpAddresses.withPort(host, 8300)).isEqualTo(text);
        assertThat(IpAddresses.socketAddress(text)).isEqualTo(new InetSocketAddress(host, 8300));
    }

    /** The JDK reads {@code 192.168.1} as {@code 192.168.0.1}. */
    @ParameterizedTest
    @ValueSource(strings = {"192.168.1/24", "10/8", "1"})
    void rejectsNetworkWithShortAddress(String text) {
        assertThatThrownBy(() -> IpNetwork.parse(text)).isInstanceOf(IllegalArgumentException.class);
    }
}
