/** Snapshot archives of the replicated state, and restores through the Raft log. */
@NullMarked
package registry.server.snapshot;

import org.jspecify.annotations.NullMarked;
