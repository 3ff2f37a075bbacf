/**
 * Watches on the registry's catalog, and the desired state of HAProxy that is derived from them.
 */
@NullMarked
package registry.haproxy.catalog;

import org.jspecify.annotations.NullMarked;
