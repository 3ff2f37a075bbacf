/** The commands that explain the health of the cluster and its services. */
@NullMarked
package registry.cli.health;

import org.jspecify.annotations.NullMarked;
