/** Command lines by the rules of Go's flag package, with their usage texts and manual pages. */
@NullMarked
package registry.common.cli;

import org.jspecify.annotations.NullMarked;
