/** What the registry says of the services, and which instances HAProxy shall serve. */
@NullMarked
package registry.haproxy.catalog;

import org.jspecify.annotations.NullMarked;
