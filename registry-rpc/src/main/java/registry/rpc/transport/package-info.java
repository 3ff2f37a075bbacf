/**
 * The transport on port 8300, which carries framed messages between servers and from client agents to servers. It is
 * independent of gossip, so a member that gossip wrongly suspects stays connected.
 */
@NullMarked
package registry.rpc.transport;

import org.jspecify.annotations.NullMarked;
