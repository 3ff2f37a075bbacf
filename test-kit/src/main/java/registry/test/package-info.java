/**
 * Runs a real, Consul-compatible cluster for tests and injects faults into it. Start with
 * {@link registry.test.TestClusterExtension} for JUnit, or with {@link registry.test.TestCluster} for other frameworks.
 */
@org.jspecify.annotations.NullMarked
package registry.test;
