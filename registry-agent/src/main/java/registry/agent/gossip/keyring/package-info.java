/** Cluster-wide operations on the gossip keyring. */
@NullMarked
package registry.agent.gossip.keyring;

import org.jspecify.annotations.NullMarked;
