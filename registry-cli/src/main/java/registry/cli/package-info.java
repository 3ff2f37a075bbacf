/**
 * The entry points of the {@code registry} command line, which is compatible with the Consul CLI. The subpackages
 * implement the commands, using {@code terminal} for output and {@code client} for requests to the agent.
 */
@NullMarked
package registry.cli;

import org.jspecify.annotations.NullMarked;
