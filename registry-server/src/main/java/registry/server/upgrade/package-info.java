/** The enforcement of feature levels, which keeps a command out of the Raft log until all servers can apply it. */
@NullMarked
package registry.server.upgrade;

import org.jspecify.annotations.NullMarked;
