/**
 * The tests that use {@link SharedCluster}. Its five agents run until the JVM exits, so these tests should run last.
 * Maven orders the classes by their qualified names, which is why the name of this package starts with z.
 */
@NullMarked
package registry.it.zshared;

import org.jspecify.annotations.NullMarked;
