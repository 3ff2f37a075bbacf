/** The {@code tls} commands, which create a certificate authority and certificates. */
@NullMarked
package registry.cli.tls;

import org.jspecify.annotations.NullMarked;
