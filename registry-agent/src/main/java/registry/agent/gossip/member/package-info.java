/** The record that describes one member, and the table in which each node keeps these records. */
@NullMarked
package registry.agent.gossip.member;

import org.jspecify.annotations.NullMarked;
