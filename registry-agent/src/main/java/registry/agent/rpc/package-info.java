/** The RPC clients with which an agent reaches the servers of its own and of other datacenters. */
@NullMarked
package registry.agent.rpc;

import org.jspecify.annotations.NullMarked;
