/** Tests of what reads, writes, locks and service discovery guarantee during faults. */
@NullMarked
package registry.it.consistency;

import org.jspecify.annotations.NullMarked;
