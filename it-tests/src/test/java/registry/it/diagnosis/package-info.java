/** A comparison of the health summary with the failures that real clients experience. */
@NullMarked
package registry.it.diagnosis;

import org.jspecify.annotations.NullMarked;
