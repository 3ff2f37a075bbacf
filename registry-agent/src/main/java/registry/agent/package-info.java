/** The agent process that runs on every node, and the wiring of its components. */
@NullMarked
package registry.agent;

import org.jspecify.annotations.NullMarked;
