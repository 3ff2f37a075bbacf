/** Tests of the limits on memory and file descriptors, and for resource leaks. */
@NullMarked
package registry.it.limits;

import org.jspecify.annotations.NullMarked;
