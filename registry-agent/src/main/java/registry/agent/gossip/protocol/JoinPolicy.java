package registry.agent.gossip.protocol;

import java.time.Duration;

/**
 * The settings that control join attempts.
 *
 * @param retryInterval the value of {@code retry_interval}
 * @param retryMax the number of retry intervals after which a node that has not found its cluster gives up, or 0 for no
 *     limit
 * @param isEstablished whether ACLs may reserve this node's name for it. Only a process with the same node ID can then
 *     stop it.
 */
public record JoinPolicy(Duration retryInterval, int retryMax, boolean isEstablished) {}
