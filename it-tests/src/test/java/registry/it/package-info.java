/** Black-box tests that run the packaged distribution as real processes. */
@NullMarked
package registry.it;

import org.jspecify.annotations.NullMarked;
