package registry.rpc;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import java.util.TreeSet;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/** Numbers the writes of this process, and tracks which of them are still running. */
final class RequestIdGenerator {
    private final String client = UUID.randomUUID().toString();

    @GuardedBy("this")
    private final TreeSet<Long> waitedFor = new TreeSet<>();

    @GuardedBy("this")
    private long last;

    /**
     * The next write; it must be {@link #end ended}. Null when one is waited for so long that its
     * number is far behind: then writes go without, and are sent once only.
     */
    synchronized @Nullable RequestId begin() {
        long oldest = waitedFor.isEmpty() ? last + 1 : waitedFor.first();
        if (last + 1 - oldest >= RequestId.WINDOW) {
            return null;
        }
        waitedFor.add(++last);
        return new RequestId(client, last, oldest);
    }

    synchronized void end(@Nullable RequestId id) {
        if (id != null) {
            waitedFor.remove(id.number());
        }
    }
}
