/**
 * The Raft log and its JRaft integration. This package treats commands as opaque bytes and does not depend on any
 * feature.
 */
@NullMarked
package registry.server.raft;

import org.jspecify.annotations.NullMarked;
