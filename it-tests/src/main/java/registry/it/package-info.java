/**
 * A test harness that runs the packaged distribution as real processes, for this project's
 * integration tests and for those of its users.
 */
@NullMarked
package registry.it;

import org.jspecify.annotations.NullMarked;
