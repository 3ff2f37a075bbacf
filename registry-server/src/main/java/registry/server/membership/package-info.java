/** The server's view of the gossip members. The agent implements it. */
@NullMarked
package registry.server.membership;

import org.jspecify.annotations.NullMarked;
