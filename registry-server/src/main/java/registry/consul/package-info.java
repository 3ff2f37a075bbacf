/**
 * Reads Consul's snapshots and data directories, and writes snapshots that Consul can restore.
 *
 * <p>A snapshot is a gzipped tar file of {@code meta.json}, {@code state.bin} and {@code SHA256SUMS}. {@code state.bin}
 * starts with the MessagePack map {@code {"LastIndex":N}}. Each row then consists of a type byte and a MessagePack
 * value with the field names of Consul's Go structs. Strings and byte arrays both use the old raw format, without
 * {@code str 8}. Durations are nanoseconds.
 *
 * <p>In a server's data directory, {@code raft/snapshots/TERM-INDEX-TIME/} contains {@code state.bin} and a
 * {@code meta.json} with its CRC-64. {@code raft/raft.db} is a BoltDB file whose {@code logs} bucket contains the log
 * entries by index. Each command starts with a type byte. The log does not record the commit index.
 */
@NullMarked
package registry.consul;

import org.jspecify.annotations.NullMarked;
