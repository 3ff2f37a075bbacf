/** Tests of how the services and checks of an agent reach the catalog, also across reloads and restarts. */
@NullMarked
package registry.it.catalog;

import org.jspecify.annotations.NullMarked;
