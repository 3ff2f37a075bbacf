/** The agent's integration with the operating system: signals, shutdown, systemd, name resolution and heap size. */
@NullMarked
package registry.agent.process;

import org.jspecify.annotations.NullMarked;
