/** The agent's data directory, recovery from a damaged database, and migration from Consul. */
@NullMarked
package registry.agent.datadir;

import org.jspecify.annotations.NullMarked;
