/** The node's data directory and RocksDB database. */
@NullMarked
package registry.server.storage;

import org.jspecify.annotations.NullMarked;
