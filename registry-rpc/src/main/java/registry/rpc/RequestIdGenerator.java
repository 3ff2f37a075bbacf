package registry.rpc;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import java.util.TreeSet;
import java.util.function.LongSupplier;
import org.jspecify.annotations.Nullable;
import registry.common.util.UniqueIds;

/**
 * A generator of request IDs that tracks which writes are still pending. This class is thread-safe.
 *
 * <p>If the host is reverted to a memory snapshot, a plain counter repeats its numbers, and a retry could receive the
 * stored result of another write. Whenever no write is pending, the number therefore jumps to the nanoseconds since
 * startup. A revert also resets that clock, but a write practically never starts in the same nanosecond again.
 */
final class RequestIdGenerator {
    private final LongSupplier nanos;
    private final long startNanos;

    @GuardedBy("this")
    private String client = UniqueIds.next().toString();

    @GuardedBy("this")
    private final TreeSet<Long> pendingNumbers = new TreeSet<>();

    @GuardedBy("this")
    private long lastNumber;

    RequestIdGenerator(LongSupplier nanos) {
        this.nanos = nanos;
        this.startNanos = nanos.getAsLong();
    }

    /**
     * Returns the ID for a new write, which the caller must pass to {@link #end}. Returns null if the new sequence
     * number would be at least {@link RequestId#WINDOW} ahead of the oldest pending one. A write without an ID is not
     * retried after an unknown outcome.
     */
    synchronized @Nullable RequestId begin() {
        if (pendingNumbers.isEmpty()) {
            lastNumber = Math.max(lastNumber, nanos.getAsLong() - startNanos);
        } else if (lastNumber + 1 - pendingNumbers.first() >= RequestId.WINDOW) {
            return null;
        }
        pendingNumbers.add(++lastNumber);
        return new RequestId(client, lastNumber, pendingNumbers.first());
    }

    synchronized void end(@Nullable RequestId id) {
        if (id != null) {
            pendingNumbers.remove(id.number());
        }
    }

    /** Replaces the client ID of a stale request, unless another write has done so. Pending writes keep their IDs. */
    synchronized void replaceClient(RequestId stale) {
        if (stale.client().equals(client)) {
            client = UniqueIds.next().toString();
            pendingNumbers.clear();
        }
    }
}
