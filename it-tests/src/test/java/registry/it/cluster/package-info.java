/**
 * Tests of how agents form a cluster: bootstrap, joining, client agents, failure detection and changes to the Raft
 * configuration.
 */
@NullMarked
package registry.it.cluster;

import org.jspecify.annotations.NullMarked;
