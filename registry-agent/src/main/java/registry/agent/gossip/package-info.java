/**
 * Cluster membership, failure detection, user events and keyring management over gossip. {@code
 * MembershipProtocol} describes the protocol.
 */
@NullMarked
package registry.agent.gossip;

import org.jspecify.annotations.NullMarked;
