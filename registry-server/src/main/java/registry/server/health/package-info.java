/** Health queries, which join service instances with their checks. */
@NullMarked
package registry.server.health;

import org.jspecify.annotations.NullMarked;
