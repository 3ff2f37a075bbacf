/** User events, and the buffer of those that this node has received. */
@NullMarked
package registry.agent.gossip.event;

import org.jspecify.annotations.NullMarked;
