/**
 * The tests that use {@link registry.it.cluster.SharedCluster}. Its five agents run until the JVM exits, so these tests
 * run last: Maven orders the classes by their qualified names.
 */
@NullMarked
package registry.it.shared;

import org.jspecify.annotations.NullMarked;
