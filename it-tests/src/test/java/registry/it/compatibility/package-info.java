/** Comparisons with Consul, and tests of the clients, configurations and data that were made for it. */
@NullMarked
package registry.it.compatibility;

import org.jspecify.annotations.NullMarked;
