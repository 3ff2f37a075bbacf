/**
 * Tests that a cluster which reports health survives its next failure, whatever its operator did before. A history is a
 * sequence of operator steps, such as adding, restarting or replacing a server.
 */
@NullMarked
package registry.it.histories;

import org.jspecify.annotations.NullMarked;
