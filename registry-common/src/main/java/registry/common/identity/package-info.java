/**
 * The identities that servers report, the gossip members that claim to be servers, and the rules by which an agent
 * selects its cluster from them.
 */
@NullMarked
package registry.common.identity;

import org.jspecify.annotations.NullMarked;
