/** Multi-node integration tests with fault injection, and the workloads that verify correctness during the faults. */
@NullMarked
package registry.it.cluster;

import org.jspecify.annotations.NullMarked;
