/** The sockets and the thread that run the membership protocol. TCP uses JGroups. */
@NullMarked
package registry.agent.gossip.transport;

import org.jspecify.annotations.NullMarked;
