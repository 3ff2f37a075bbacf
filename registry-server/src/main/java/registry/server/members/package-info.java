/** Keeps the catalog's nodes and their {@code serfHealth} checks in sync with the gossip members. */
@NullMarked
package registry.server.members;

import org.jspecify.annotations.NullMarked;
