/** Autopilot: its configuration, the servers' health, and the decision to promote or remove a server. */
@NullMarked
package registry.server.autopilot;

import org.jspecify.annotations.NullMarked;
