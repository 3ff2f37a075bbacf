/**
 * The work that only the leader does: running leader tasks, reconciling the catalog with gossip,
 * and admission control.
 */
@NullMarked
package registry.server.leader;

import org.jspecify.annotations.NullMarked;
