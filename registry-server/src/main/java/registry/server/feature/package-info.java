/** The types with which a feature declares its tables, commands, routes and leader tasks. */
@NullMarked
package registry.server.feature;

import org.jspecify.annotations.NullMarked;
