/** Support for saving snapshots of the replicated state and restoring them through the Raft log. */
@NullMarked
package registry.server.snapshot;

import org.jspecify.annotations.NullMarked;
