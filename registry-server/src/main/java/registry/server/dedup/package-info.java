/**
 * The deduplication of retried writes, so that each is applied at most once. {@link registry.server.dedup.DedupTable}
 * describes the protocol.
 */
@NullMarked
package registry.server.dedup;

import org.jspecify.annotations.NullMarked;
