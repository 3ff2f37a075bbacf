/** The {@code kv} and {@code session} commands. */
@NullMarked
package registry.cli.kv;

import org.jspecify.annotations.NullMarked;
