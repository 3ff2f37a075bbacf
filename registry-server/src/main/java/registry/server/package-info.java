/** The server, which assembles the Raft state machine, its features and their endpoints. */
@NullMarked
package registry.server;

import org.jspecify.annotations.NullMarked;
