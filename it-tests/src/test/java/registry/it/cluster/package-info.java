/** Tests of cluster membership: bootstrap, joining, failure detection and changes to the Raft configuration. */
@NullMarked
package registry.it.cluster;

import org.jspecify.annotations.NullMarked;
