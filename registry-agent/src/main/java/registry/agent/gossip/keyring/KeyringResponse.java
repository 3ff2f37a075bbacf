package registry.agent.gossip.keyring;

import java.util.List;

/**
 * One member's response to a {@link KeyringRequest}.
 *
 * @param error the error message, or an empty string on success
 * @param keys the member's keys after the operation, starting with the primary key
 */
public record KeyringResponse(String round, String node, String error, List<String> keys) {}
