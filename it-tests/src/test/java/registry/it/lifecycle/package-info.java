/** Tests of the agent process: its launcher, configuration, runtime, host, startup and shutdown. */
@NullMarked
package registry.it.lifecycle;

import org.jspecify.annotations.NullMarked;
