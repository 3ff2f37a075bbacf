/**
 * The membership protocol, as a state machine without threads, sockets or a system clock. Start with
 * {@link registry.agent.gossip.protocol.MembershipProtocol}.
 */
@NullMarked
package registry.agent.gossip.protocol;

import org.jspecify.annotations.NullMarked;
