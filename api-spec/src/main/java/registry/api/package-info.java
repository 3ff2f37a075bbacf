/** The records of the HTTP API, which follow Consul's API documentation. */
@NullMarked
package registry.api;

import org.jspecify.annotations.NullMarked;
