/** The {@code watch} command. */
@NullMarked
package registry.cli.watch;

import org.jspecify.annotations.NullMarked;
