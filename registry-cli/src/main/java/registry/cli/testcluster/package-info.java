/** The {@code test-cluster} command, which runs a temporary cluster for a test. */
@NullMarked
package registry.cli.testcluster;

import org.jspecify.annotations.NullMarked;
