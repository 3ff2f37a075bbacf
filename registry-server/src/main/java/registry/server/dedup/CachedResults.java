package registry.server.dedup;

import java.util.List;
import registry.server.state.Deterministic;

/**
 * The stored results of the writes that one client may still retry.
 *
 * @param id the client ID
 * @param oldest the sequence number of the oldest write for which the client still awaits a response
 * @param time the cluster time of the client's last write, in milliseconds
 * @param bytes the approximate size of the results in memory
 * @param done the results of the writes numbered {@code oldest} or higher, in the order in which they were applied
 */
@Deterministic
record CachedResults(String id, long oldest, long time, int bytes, List<CompletedCommand> done) {
    record CompletedCommand(long number, int part, StoredResult result) {}
}
