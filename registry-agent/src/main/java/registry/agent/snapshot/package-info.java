/** Scheduled snapshots of the server state. */
@NullMarked
package registry.agent.snapshot;

import org.jspecify.annotations.NullMarked;
