package registry.haproxy.runtime;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.net.InetAddress;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import registry.haproxy.RecordingRuntimeApi;
import registry.haproxy.catalog.DesiredServer;
import registry.haproxy.catalog.Endpoint;

class SlotChangeTest {
    /**
     * Each row states whether the change is expected to succeed, followed by a reply that HAProxy 2.6 or 3.0 sends to
     * {@code set server ... addr}.
     */
    @ParameterizedTest
    @CsvSource(delimiter = '|', quoteCharacter = '`', textBlock = """
                    true  | IP changed from '10.0.0.1' to '10.0.0.2', port changed from '1' to '80' by 'stats socket command'
                    true  | IP changed from '10.0.0.1' to '10.0.0.2', no need to change the port by 'stats socket command'
                    true  | no need to change the addr, port changed from '1' to '80' by 'stats socket command'
                    true  | IP changed from '10.0.0.1' to '10.0.0.2' by 'stats socket command'
                    true  | port changed from '1' to '80' by 'stats socket command'
                    true  | nothing changed
                    false | port changed from '1' to '34463' by 'stats socket command'
                    false | Invalid addr 'localhost' by 'stats socket command'
                    false | No such server.
                    """)
    void succeedsOnlyWhenReplyConfirmsAddress(boolean accepted, String reply) throws IOException {
        var endpoint = new Endpoint(InetAddress.ofLiteral("10.0.0.2"), 80);
        var slot = new Slot(3, 1, "srv1", new Endpoint(InetAddress.ofLiteral("10.0.0.1"), 80), 1, 0, 1, 9, 0, false, 0);
        var haproxy = new RecordingRuntimeApi().reply("set server web/srv1 addr 10.0.0.2 port 80", reply);
        SlotChange change = SlotChange.serve("web", slot, new DesiredServer(endpoint, 1, false, "n/x"), false)
                .orElseThrow();
        assertThat(change.apply(haproxy.connect()) == null).isEqualTo(accepted);
    }
}
