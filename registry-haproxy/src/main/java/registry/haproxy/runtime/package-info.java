/** Clients for HAProxy's runtime API and master CLI, and supervision of the HAProxy process. */
@NullMarked
package registry.haproxy.runtime;

import org.jspecify.annotations.NullMarked;
