/**
 * The agent's interface to gossip, {@link registry.agent.gossip.Membership}, and the implementation that connects the
 * subpackages.
 */
@NullMarked
package registry.agent.gossip;

import org.jspecify.annotations.NullMarked;
