/** Tests of snapshots, and of stored data after crashes, power failures and disk faults. */
@NullMarked
package registry.it.storage;

import org.jspecify.annotations.NullMarked;
