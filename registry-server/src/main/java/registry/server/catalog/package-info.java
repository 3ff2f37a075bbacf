/** The catalog of nodes, service instances and health checks. */
@NullMarked
package registry.server.catalog;

import org.jspecify.annotations.NullMarked;
