/**
 * A test harness that runs the packaged distribution as real processes. The registry's integration tests use it, and so
 * can the tests of applications that depend on the registry.
 */
@NullMarked
package registry.it;

import org.jspecify.annotations.NullMarked;
