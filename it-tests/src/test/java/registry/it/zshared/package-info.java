/** Tests of failover, gossip and client agents. */
@NullMarked
package registry.it.zshared;

import org.jspecify.annotations.NullMarked;
