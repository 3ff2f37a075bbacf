/** Atomic transactions on keys, nodes, service instances and checks. */
@NullMarked
package registry.server.txn;

import org.jspecify.annotations.NullMarked;
