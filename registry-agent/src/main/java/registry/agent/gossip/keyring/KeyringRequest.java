package registry.agent.gossip.keyring;

import java.util.Objects;

/**
 * A keyring operation that {@link KeyringManager} broadcasts to all members.
 *
 * @param round the unique ID of this attempt, which the responses repeat
 * @param key the Base64-encoded key; empty for {@code LIST}
 */
public record KeyringRequest(String round, KeyringOp op, String key) {
    public KeyringRequest {
        Objects.requireNonNull(op, "Op is missing");
    }
}
