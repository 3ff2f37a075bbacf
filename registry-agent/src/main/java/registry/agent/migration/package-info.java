/** The check that {@code registry validate -from-consul} performs before a migration. */
@NullMarked
package registry.agent.migration;

import org.jspecify.annotations.NullMarked;
