/** The test that every observer of the data reaches its last change. */
@NullMarked
package registry.it.watch;

import org.jspecify.annotations.NullMarked;
