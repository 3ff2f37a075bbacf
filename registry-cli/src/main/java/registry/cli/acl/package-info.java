/** The {@code acl}, {@code login} and {@code logout} commands. */
@NullMarked
package registry.cli.acl;

import org.jspecify.annotations.NullMarked;
