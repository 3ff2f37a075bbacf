package registry.server.kv;

import registry.server.state.Deterministic;

/**
 * The period during which no session can acquire a key after its holder's session was invalidated. It gives the
 * previous holder time to notice the loss of the lock.
 *
 * <p>The period must not start before clients can see that the session was invalidated. On a slow disk, the command
 * that invalidates the session can be applied long after its timestamp was assigned. The delay is therefore set up in
 * two steps:
 *
 * <ol>
 *   <li>When the session is invalidated, {@link KvWriteExecutor#releaseLocks} creates a <em>pending</em> delay, which
 *       does not expire.
 *   <li>After the leader has applied the invalidation, it appends {@link KvOp.StartLockDelays} to the Raft log ahead of
 *       the next command that it proposes. This starts the delay.
 * </ol>
 *
 * @param until the end of the delay, in milliseconds of cluster time ({@link registry.server.state.State#time}). While
 *     the delay is pending, this is the earliest possible end.
 * @param pendingIndex the index of the command that invalidated the session, or 0 if the delay has started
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
