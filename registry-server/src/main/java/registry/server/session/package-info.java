/** Sessions, their TTLs and their invalidation. */
@NullMarked
package registry.server.session;

import org.jspecify.annotations.NullMarked;
