/**
 * The view of the gossip members, and the verified identities that servers report on the RPC port.
 */
@NullMarked
package registry.rpc.membership;

import org.jspecify.annotations.NullMarked;
