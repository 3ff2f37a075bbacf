/** The {@code lock} command and the distributed locks that it acquires. */
@NullMarked
package registry.cli.lock;

import org.jspecify.annotations.NullMarked;
