/** Tests of the health summary and its notifications, including a comparison with what real clients experience. */
@NullMarked
package registry.it.diagnosis;

import org.jspecify.annotations.NullMarked;
