/** The {@code registry} command line, which is compatible with the Consul CLI. */
@NullMarked
package registry.cli;

import org.jspecify.annotations.NullMarked;
