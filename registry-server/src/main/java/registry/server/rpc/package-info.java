/** The server side of RPC: route declarations, leader forwarding and blocking queries. */
@NullMarked
package registry.server.rpc;

import org.jspecify.annotations.NullMarked;
