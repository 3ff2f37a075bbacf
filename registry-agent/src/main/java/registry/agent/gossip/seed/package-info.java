/**
 * The addresses through which this node finds its cluster: the join addresses, and the members that it remembers from
 * its previous run.
 */
@NullMarked
package registry.agent.gossip.seed;

import org.jspecify.annotations.NullMarked;
