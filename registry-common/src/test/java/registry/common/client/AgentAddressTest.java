package registry.common.client;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.net.URI;
import java.net.UnknownHostException;
import org.junit.jupiter.api.Test;
import registry.common.tls.ClientTls;

class AgentAddressTest {
    @Test
    void acceptsAHostNameWithAnUnderscore() {
        var address = new AgentAddress(URI.create("http://consul_server.invalid:8500/a"), ClientTls.DEFAULT);

        assertThat(address.authority()).isEqualTo("consul_server.invalid:8500");
        assertThat(address.target("/v1/kv/k")).isEqualTo("/a/v1/kv/k");
        assertThatThrownBy(address::connect)
                .isInstanceOf(UnknownHostException.class)
                .hasMessageContaining("consul_server.invalid");
    }
}
