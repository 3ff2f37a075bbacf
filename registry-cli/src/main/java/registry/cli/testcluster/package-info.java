/** The {@code test-cluster} command: a temporary cluster with an HTTP API that injects faults. */
@org.jspecify.annotations.NullMarked
package registry.cli.testcluster;
