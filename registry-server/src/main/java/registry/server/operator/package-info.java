/** The operator and status endpoints, which expose the Raft configuration and Autopilot. */
@NullMarked
package registry.server.operator;

import org.jspecify.annotations.NullMarked;
