package registry.agent.gossip.transport;

import java.util.Map;
import java.util.Objects;
import org.jspecify.annotations.Nullable;
import registry.agent.gossip.member.MemberRecord;
import registry.common.util.LruMap;

/**
 * The join requests that are waiting for a response, by join address.
 *
 * <p>A request that was sent over a connection that is still open is almost certainly in the
 * receiver's queue. With a short {@code retry_interval}, a hundred joining agents would repeat
 * their requests faster than a busy server can process them. Further requests to the same address
 * are therefore skipped until the response arrives or a timeout expires. The timeout doubles with
 * each request. It is needed because a message can be lost when two nodes connect to each other
 * simultaneously.
 *
 * <p>All times are monotonic and in milliseconds. This class is not thread-safe.
 */
final class PendingJoins {
    static final long INITIAL_TIMEOUT_MILLIS = 2_000;
    static final long MAX_TIMEOUT_MILLIS = 16_000;
    private static final int MAX_ADDRESSES = 256;

    private final Map<String, Request> requests = new LruMap<>(MAX_ADDRESSES);

    private record Request(@Nullable MemberRecord sender, long sentAt, long timeoutMillis) {}

    /**
     * Returns whether a join request should be sent now, and records the request if so.
     *
     * @param sender the local node's record in the request. A request with a new record is always
     *     sent, because it carries new information.
     * @param isConnected whether a connection to the address is open
     */
    boolean trySend(
            String joinAddress, @Nullable MemberRecord sender, boolean isConnected, long now) {
        Request pending = isConnected ? requests.get(joinAddress) : null;
        long timeoutMillis = INITIAL_TIMEOUT_MILLIS;
        if (pending != null) {
            if (Objects.equals(pending.sender(), sender)
                    && now - pending.sentAt() < pending.timeoutMillis()) {
                return false;
            }
            timeoutMillis = Math.min(2 * pending.timeoutMillis(), MAX_TIMEOUT_MILLIS);
        }
        requests.put(joinAddress, new Request(sender, now, timeoutMillis));
        return true;
    }

    void onResponse(String joinAddress) {
        requests.remove(joinAddress);
    }
}
