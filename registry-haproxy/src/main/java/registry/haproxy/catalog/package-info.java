/**
 * Blocking queries that watch services in the catalog, and the resulting list of instances that HAProxy should serve.
 */
@NullMarked
package registry.haproxy.catalog;

import org.jspecify.annotations.NullMarked;
