/** Connections to targets that users configure, such as those of health checks and watch handlers. */
@NullMarked
package registry.agent.outbound;

import org.jspecify.annotations.NullMarked;
