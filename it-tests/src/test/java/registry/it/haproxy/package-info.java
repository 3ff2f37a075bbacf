/**
 * End-to-end tests and benchmarks of the packaged {@code registry-haproxy}, with real agents, HAProxy and backends
 * under load.
 */
@NullMarked
package registry.it.haproxy;

import org.jspecify.annotations.NullMarked;
