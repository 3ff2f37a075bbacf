/** The commands that operate a cluster: membership, gossip keys, Raft peers and snapshots. */
@NullMarked
package registry.cli.cluster;

import org.jspecify.annotations.NullMarked;
