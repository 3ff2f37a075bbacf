/**
 * What only holders of a cluster's key can read, forge or join: gossip, and port 8300 without TLS.
 */
@NullMarked
package registry.rpc.encryption;

import org.jspecify.annotations.NullMarked;
