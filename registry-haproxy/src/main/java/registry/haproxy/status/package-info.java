/** The controller's status endpoint, its metrics, and the report that it publishes to the registry. */
@NullMarked
package registry.haproxy.status;

import org.jspecify.annotations.NullMarked;
