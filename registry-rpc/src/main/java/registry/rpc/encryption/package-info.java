/** Authentication and encryption with the gossip key, used for gossip and for the RPC port. */
@NullMarked
package registry.rpc.encryption;

import org.jspecify.annotations.NullMarked;
