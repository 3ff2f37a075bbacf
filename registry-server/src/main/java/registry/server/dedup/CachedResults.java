package registry.server.dedup;

import java.util.List;
import registry.server.state.Deterministic;

/**
 * The stored results of the writes that one client may still retry.
 *
 * @param id the client ID
 * @param oldest the lowest write number that the client still waits for
 * @param time the cluster time of the client's last write, in milliseconds
 * @param bytes the approximate memory that the results need
 * @param done the results from {@code oldest} on, in the order in which they were applied
 */
@Deterministic
record CachedResults(String id, long oldest, long time, int bytes, List<CompletedCommand> done) {
    record CompletedCommand(long number, int part, StoredResult result) {}
}
