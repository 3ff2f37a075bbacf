/** The commands that list and register nodes and services. */
@NullMarked
package registry.cli.catalog;

import org.jspecify.annotations.NullMarked;
