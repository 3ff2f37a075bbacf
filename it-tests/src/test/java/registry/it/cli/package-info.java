/** Tests of commands that need a real process or terminal. */
@NullMarked
package registry.it.cli;

import org.jspecify.annotations.NullMarked;
