/** Tests of watches and blocking queries. */
@NullMarked
package registry.it.watch;

import org.jspecify.annotations.NullMarked;
