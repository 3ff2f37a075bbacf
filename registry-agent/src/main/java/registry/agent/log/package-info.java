/** The agent's log format, log levels and log file rotation. */
@NullMarked
package registry.agent.log;

import org.jspecify.annotations.NullMarked;
