package registry.server.kv;

import registry.server.state.Deterministic;

/**
 * The period during which no session can acquire a key after its holder's session was invalidated.
 * It gives the previous holder time to notice the loss of the lock.
 *
 * <p>The period must start when the release becomes visible. On a slow disk that is long after the
 * timestamp of the releasing command. {@link KvWriteExecutor#releaseLocks} therefore creates a
 * <em>pending</em> delay, which does not expire, and {@link KvOp.StartLockDelays} starts it.
 *
 * @param until the end of the delay on the clock of {@link registry.server.state.State#time}. While
 *     the delay is pending, this is the earliest possible end.
 * @param pendingIndex the index of the release while the delay is pending, otherwise 0
 */
@Deterministic
record LockDelay(String key, long until, long durationMillis, long pendingIndex) {
    boolean isPending() {
        return pendingIndex != 0;
    }

    boolean isOver(long time) {
        return !isPending() && until <= time;
    }

    LockDelay startedAt(long time) {
        return new LockDelay(key, Math.max(until, time + durationMillis), durationMillis, 0);
    }
}
