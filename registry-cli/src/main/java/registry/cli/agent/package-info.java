/** The commands that start, configure and inspect a single agent. */
@NullMarked
package registry.cli.agent;

import org.jspecify.annotations.NullMarked;
