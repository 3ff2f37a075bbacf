package registry.rpc;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import java.util.TreeSet;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/** A generator of request IDs that tracks which writes are still pending. This class is thread-safe. */
final class RequestIdGenerator {
    private final String client = UUID.randomUUID().toString();

    @GuardedBy("this")
    private final TreeSet<Long> pendingNumbers = new TreeSet<>();

    @GuardedBy("this")
    private long lastNumber;

    /**
     * Returns the ID for a new write, which the caller must pass to {@link #end}. Returns null if the new sequence
     * number would be at least {@link RequestId#WINDOW} ahead of the oldest pending one. A write without an ID is not
     * retried after an unknown outcome.
     */
    synchronized @Nullable RequestId begin() {
        long oldest = pendingNumbers.isEmpty() ? lastNumber + 1 : pendingNumbers.first();
        if (lastNumber + 1 - oldest >= RequestId.WINDOW) {
            return null;
        }
        pendingNumbers.add(++lastNumber);
        return new RequestId(client, lastNumber, oldest);
    }

    synchronized void end(@Nullable RequestId id) {
        if (id != null) {
            pendingNumbers.remove(id.number());
        }
    }
}
