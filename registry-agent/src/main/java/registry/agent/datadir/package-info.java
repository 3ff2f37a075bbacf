/** The data directory: its database, what replaces a damaged one, and what a Consul has left. */
@NullMarked
package registry.agent.datadir;

import org.jspecify.annotations.NullMarked;
