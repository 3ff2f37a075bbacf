/**
 * The {@code registry-haproxy} controller, which watches services in the registry, generates HAProxy's configuration,
 * and updates the running HAProxy through its sockets.
 */
@NullMarked
package registry.haproxy;

import org.jspecify.annotations.NullMarked;
