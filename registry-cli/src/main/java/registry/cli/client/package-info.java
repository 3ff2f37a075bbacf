/** The connection from a command to an agent's HTTP API. */
@NullMarked
package registry.cli.client;

import org.jspecify.annotations.NullMarked;
