/** Feature levels: keeps commands out of the Raft log until all servers can apply them. */
@NullMarked
package registry.server.upgrade;

import org.jspecify.annotations.NullMarked;
