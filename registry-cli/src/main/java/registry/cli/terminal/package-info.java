/** The input and output of commands: standard streams, tables, colors, progress and exit codes. */
@NullMarked
package registry.cli.terminal;

import org.jspecify.annotations.NullMarked;
