/**
 * Port 8300: framed messages between servers, and from agents to servers, over plain sockets. Does
 * not depend on gossip: a member that gossip suspects by mistake stays connected.
 */
@NullMarked
package registry.rpc.transport;

import org.jspecify.annotations.NullMarked;
