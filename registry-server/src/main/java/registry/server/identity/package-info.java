/**
 * The rules that decide which cluster a server belongs to and whether it may vote, including bootstrap and outage
 * recovery, and the loop that applies them to Raft.
 */
@NullMarked
package registry.server.identity;

import org.jspecify.annotations.NullMarked;
