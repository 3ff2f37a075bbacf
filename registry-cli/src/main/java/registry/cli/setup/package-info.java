/** The {@code registry setup} command, which generates an agent's configuration file. */
@NullMarked
package registry.cli.setup;

import org.jspecify.annotations.NullMarked;
