/**
 * The building blocks of test clusters: process handling, which {@code registry test-cluster} shares with the
 * integration tests, and the simulated network partitions of {@code registry test-cluster}.
 */
@org.jspecify.annotations.NullMarked
package registry.common.harness;
