/** The agent's integration with the operating system: signals, shutdown, systemd and name resolution. */
@NullMarked
package registry.agent.process;

import org.jspecify.annotations.NullMarked;
