/** The Raft state machine and the encoding of its commands. */
@NullMarked
package registry.server.fsm;

import org.jspecify.annotations.NullMarked;
