/** Loads and validates the agent's configuration from files and flags. */
@NullMarked
package registry.agent.config;

import org.jspecify.annotations.NullMarked;
