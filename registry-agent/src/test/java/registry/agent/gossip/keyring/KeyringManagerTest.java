package registry.agent.gossip.keyring;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import org.junit.jupiter.api.Test;
import registry.common.encryption.Keyring;

class KeyringManagerTest {
    private static final String KEY = "pUqJrVyVRj5jsiYEkM/tFQYfWyJIv4s3XkvDwy7Cu5s=";

    /**
     * Removing a key closes the connections that use it, and a keyring request on such a connection is lost. The
     * manager must therefore resend requests that get no response.
     */
    @Test
    void retriesRequestWhenMemberDoesNotRespond() throws Exception {
        try (var manager = new KeyringManager(
                Keyring.open(new Keyring.Config(KEY, true, true, true, false, true, List.of()), null), "a")) {
            List<KeyringRequest> requests = new ArrayList<>();
            KeyringReport report = manager.run(KeyringOp.LIST, "", Set.of("b"), request -> {
                requests.add(request);
                if (requests.size() > 1) {
                    manager.onResponse(new KeyringResponse(request.round(), "b", "", List.of(KEY)));
                }
            });
            assertThat(report.errors()).isEmpty();
            assertThat(report.keys()).containsEntry(KEY, 2);
        }
    }

    /** A member that has just joined or is leaving also receives the request. */
    @Test
    void waitsForExpectedMemberWhenAnotherMemberResponds() throws Exception {
        try (var manager = new KeyringManager(
                Keyring.open(new Keyring.Config(KEY, true, true, true, false, true, List.of()), null), "a")) {
            var responders = new ArrayDeque<>(List.of("new", "b"));
            KeyringReport report = manager.run(
                    KeyringOp.LIST,
                    "",
                    Set.of("b"),
                    request -> manager.onResponse(
                            new KeyringResponse(request.round(), responders.remove(), "", List.of(KEY))));
            assertThat(report.errors()).isEmpty();
            assertThat(report.keys()).containsEntry(KEY, 2);
        }
    }
}
