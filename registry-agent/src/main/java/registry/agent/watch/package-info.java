/** Watches, which run a command or send an HTTP request whenever the result of a query changes. */
@NullMarked
package registry.agent.watch;

import org.jspecify.annotations.NullMarked;
