package registry.agent.gossip.protocol;

import java.time.Duration;

/**
 * The settings that control join attempts.
 *
 * @param retryInterval the value of {@code retry_interval}
 * @param retryMax the number of retry intervals after which a node that has not found its cluster
 *     gives up, or 0 for no limit
 */
public record JoinPolicy(Duration retryInterval, int retryMax) {}
