/**
 * Server discovery, cluster bootstrap, outage recovery and Autopilot's management of the Raft
 * voters.
 */
@NullMarked
package registry.server.autopilot;

import org.jspecify.annotations.NullMarked;
