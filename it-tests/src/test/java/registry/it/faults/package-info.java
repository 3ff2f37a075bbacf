/** The fault harness: a nemesis that injects faults, and the workloads and checkers that detect violations. */
@NullMarked
package registry.it.faults;

import org.jspecify.annotations.NullMarked;
