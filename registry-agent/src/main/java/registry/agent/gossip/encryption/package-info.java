/**
 * Encrypted and authenticated gossip connections. When encryption is enforced, only nodes that have a gossip key can
 * join the cluster or read and send its messages.
 */
@NullMarked
package registry.agent.gossip.encryption;

import org.jspecify.annotations.NullMarked;
