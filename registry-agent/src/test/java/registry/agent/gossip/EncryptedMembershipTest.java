package registry.agent.gossip;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;
import static registry.agent.gossip.TestNode.awaitAll;
import static registry.agent.gossip.TestNode.awaitPortReleased;
import static registry.agent.gossip.TestNode.awaitStatus;
import static registry.agent.gossip.TestNode.freePort;
import static registry.agent.gossip.TestNode.node;
import static registry.agent.gossip.TestNode.start;

import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.api.parallel.Execution;
import org.junit.jupiter.api.parallel.ExecutionMode;
import registry.agent.gossip.event.UserEvent;
import registry.agent.gossip.keyring.KeyringOp;
import registry.api.Member;
import registry.common.encryption.Keyring;

@Execution(ExecutionMode.CONCURRENT)
class EncryptedMembershipTest {
    private static final String KEY_ONE = "pUqJrVyVRj5jsiYEkM/tFQYfWyJIv4s3XkvDwy7Cu5s=";
    private static final String KEY_TWO = "i0P+gFTkLPg0h53eNYjydg==";

    private static Keyring keyring(String key) throws IOException {
        return keyring(key, null);
    }

    private static Keyring keyring(String key, @Nullable Path file) throws IOException {
        return Keyring.open(new Keyring.Config(key, true, true, true, false, true, List.of()), file);
    }

    @Test
    void joinDoesNotBlameKeyIfAddressIsNotGossipPort() throws IOException {
        try (var alone = start(node("n1", freePort()).with(keyring(KEY_ONE)));
                var web = TestNode.webServer()) {
            assertThatThrownBy(() -> alone.join(List.of("127.0.0.1:" + web.getLocalPort())))
                    .hasMessageContaining("unexpected handshake reply");
        }
    }

    @Test
    void admitsOnlyNodesWithMatchingKey() throws Exception {
        int first = freePort();
        try (var n1 = start(node("n1", first).with(keyring(KEY_ONE)));
                var n2 = start(node("n2", freePort(), first).with(keyring(KEY_ONE)));
                var wrong = start(node("wrong", freePort(), first).with(keyring(KEY_TWO)));
                var plain = start(node("plain", freePort(), first))) {
            awaitAll(List.of(n1, n2), 2);
            String address = "127.0.0.1:" + first;
            assertThatThrownBy(() -> wrong.join(List.of(address)))
                    .hasMessageContaining("Failed to join 127.0.0.1: No installed keys could decrypt the message");
            assertThatThrownBy(() -> plain.join(List.of(address)))
                    .hasMessageContaining("this node does not use a gossip key (encrypt)");
            // Generate more gossip, which must not reach the nodes without the key.
            n1.fire(new UserEvent("e1", "deploy", null, "", "", "", 1, 0));
            n2.leave();
            n2.close();
            awaitStatus(n1, "n2", Member.LEFT);
            assertThat(n1.members()).extracting(Member::name).containsExactly("n1", "n2");
            assertThat(wrong.members()).extracting(Member::name).containsExactly("wrong");
            assertThat(plain.members()).extracting(Member::name).containsExactly("plain");
            assertThat(plain.events().all()).isEmpty();
        }
    }

    @Test
    void rejectsKeyringOperationsUnlessEncryptionIsEnforced() throws Exception {
        int first = freePort();
        Keyring lenient = Keyring.open(new Keyring.Config(KEY_ONE, false, true, false, false, true, List.of()), null);
        try (var n1 = start(node("n1", first).with(lenient));
                var n2 = start(node("n2", freePort(), first))) {
            // Only n1 has a key, as in a cluster where encryption is being enabled.
            awaitAll(List.of(n1, n2), 2);
            assertThat(n1.keyring(KeyringOp.INSTALL, KEY_TWO, false).errors().get("n1"))
                    .startsWith("Keyring operations are disabled while");
            assertThat(n2.keyring(KeyringOp.LIST, "", false).errors())
                    .containsEntry("n2", "Keyring is empty (encryption not enabled)");
            assertThat(lenient.keys()).containsExactly(KEY_ONE);
        }
    }

    @Test
    void correctedKeyTakesEffectOnlyBeforeFirstJoin(@TempDir Path directory) throws Exception {
        Path file = directory.resolve("local.keyring");
        int first = freePort();
        TestNode newcomer = node("n2", freePort(), first);
        try (var n1 = start(node("n1", first).with(keyring(KEY_ONE)))) {
            start(newcomer.with(keyring(KEY_TWO, file))).close();
            awaitPortReleased(newcomer.port());

            Keyring corrected = keyring(KEY_ONE, file);
            try (var n2 = start(newcomer.with(corrected))) {
                awaitAll(List.of(n1, n2), 2);
                await().until(() -> !corrected.isProvisional());
            }
        }
        assertThat(keyring(KEY_TWO, file).keys()).containsExactly(KEY_ONE);
    }
}
