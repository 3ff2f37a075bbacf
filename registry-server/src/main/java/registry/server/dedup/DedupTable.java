package registry.server.dedup;

import java.util.ArrayList;
import java.util.Collection;
import java.util.Collections;
import java.util.Comparator;
import java.util.List;
import java.util.Optional;
import registry.api.ApiException;
import registry.rpc.RequestId;
import registry.rpc.WriteContext;
import registry.server.state.Deterministic;
import registry.server.state.State;
import registry.server.state.TableDef;
import registry.server.state.Tx;

/**
 * The deduplication table, which makes retried writes idempotent. A client that loses a response, for example in a
 * leader election, cannot know whether its write was applied. It can retry safely because of these steps:
 *
 * <ol>
 *   <li>The client gives each write a {@link RequestId}: its client ID, a sequence number, and the number of its oldest
 *       pending write. Every retry has the same client ID and number.
 *   <li>The leader wraps each command of the write in a {@link DedupOp} and appends it to the Raft log.
 *   <li>When the state machine applies the first attempt, it stores the result or the rejection in this table,
 *       atomically with the command's changes. The table is replicated, so it survives a leader change.
 *   <li>A later attempt finds the stored result and returns it without being applied.
 *   <li>Each write acknowledges all numbers below the client's lowest pending one. Their results are removed, and a
 *       delayed attempt with such a number is rejected.
 *   <li>If an endpoint rejects a retry without appending it to the log, {@link RetryFence} ensures that an earlier
 *       attempt has not been applied and never will be.
 * </ol>
 *
 * <p>The table is bounded:
 *
 * <ul>
 *   <li>A client may have at most {@link RequestId#WINDOW} pending writes.
 *   <li>If one client's results would exceed {@link #MAX_CLIENT_BYTES}, only the outcome of a new write is stored,
 *       without its result value.
 *   <li>If the clients with large results together exceed {@link #MAX_LARGE_CLIENTS_BYTES}, the least recently active
 *       of them lose their result values. If that is not enough, writes that need more space fail with
 *       {@code OVERLOADED}.
 *   <li>When a new client is added, clients without a write for a day are removed. If the table is still full, the
 *       least recently active client is evicted.
 * </ul>
 */
@Deterministic
public final class DedupTable {
    /** The cached write results by client ID. Snapshots that users save omit this table. */
    public static final TableDef<CachedResults> CLIENTS =
            TableDef.of("once-clients", CachedResults.class, CachedResults::id, List.of());

    static final int MAX_CLIENTS = 4096;
    static final int MAX_CLIENT_BYTES = 512 << 10;

    /**
     * The size up to which a client's stored results count as small. Small clients do not count toward the limit on the
     * combined size of stored results. Their writes skip that check, which keeps ordinary writes cheap.
     */
    static final int SMALL_CLIENT_BYTES = 4 << 10;

    /**
     * The maximum combined size of the stored results of all large clients. A client is large if its results exceed
     * {@link #SMALL_CLIENT_BYTES}.
     */
    static final int MAX_LARGE_CLIENTS_BYTES = 8 << 20;

    /**
     * How long the results of an inactive client are kept. This is far longer than a write can stay in flight, even if
     * the sending process is temporarily paused.
     */
    private static final long CLIENT_TTL_MILLIS = 24 * 60 * 60 * 1000L;

    /**
     * How long a client with large results must be inactive before its entry may be removed entirely to free space.
     * This timeout is longer than any client keeps retrying a write.
     */
    private static final long IDLE_TIMEOUT_MILLIS = 10 * 60 * 1000L;

    private static final Comparator<CachedResults> LEAST_RECENT_FIRST =
            Comparator.comparingLong(CachedResults::time).thenComparing(CachedResults::id);

    private DedupTable() {}

    /**
     * Applies a command, or replays the stored result if the command is a retry. If the command is rejected on its
     * first attempt, this method returns the exception instead of throwing it. Throwing would roll back the
     * transaction, including the stored record of the rejection.
     */
    static <R> Object apply(Tx tx, DedupOp<R> command) {
        RequestId id = command.id();
        if (id.oldest() < 0 || id.number() < id.oldest() || id.number() - id.oldest() >= RequestId.WINDOW) {
            throw ApiException.rejected(
                    "invalid request ID: the request number is out of range; a client may have at most %d pending writes",
                    RequestId.WINDOW);
        }
        CachedResults existing = tx.get(CLIENTS, id.client());
        CachedResults client =
                existing == null ? new CachedResults(id.client(), id.oldest(), tx.time(), 0, List.of()) : existing;
        if (id.number() < client.oldest()) {
            throw RequestId.staleError();
        }
        for (CachedResults.CompletedCommand done : client.done()) {
            if (done.number() == id.number() && done.part() == command.part()) {
                return done.result().replay(command.resultType());
            }
        }
        Object result;
        StoredResult stored;
        try {
            R value = command.op().apply(tx);
            result = value;
            stored = StoredResult.of(value, command.resultType());
        } catch (ApiException rejection) {
            tx.undo();
            result = rejection;
            stored = StoredResult.of(rejection);
        }
        if (existing == null) {
            makeRoomForClient(tx);
        }
        CachedResults updated = withResult(client, command, stored, tx.time());
        if (updated.bytes() > SMALL_CLIENT_BYTES && !makeRoomForBytes(tx, updated)) {
            // Throwing rolls back the command. A retry can then safely apply the command again, so
            // no outcome has to be stored.
            throw new ApiException(
                    ApiException.Kind.OVERLOADED,
                    "the write was not applied because the cache that detects duplicate writes is full; try again later");
        }
        tx.put(CLIENTS, updated);
        return result;
    }

    /**
     * Returns the stored outcome of a write as an exception for the client, or empty if no outcome is stored. For a
     * write that was applied, the exception says that the response was lost. A preparation is no outcome.
     */
    public static Optional<ApiException> outcome(State state, RequestId id) {
        CachedResults client = state.table(CLIENTS).get(id.client());
        return client == null
                ? Optional.empty()
                : client.done().reversed().stream()
                        .filter(done -> done.number() == id.number() && done.part() != WriteContext.PREPARATION_PART)
                        .findFirst()
                        .map(done -> done.result().error());
    }

    private static CachedResults withResult(CachedResults client, DedupOp<?> command, StoredResult result, long time) {
        long oldest = Math.max(client.oldest(), command.id().oldest());
        var done = new ArrayList<CachedResults.CompletedCommand>(client.done().size() + 1);
        int bytes = 0;
        for (CachedResults.CompletedCommand kept : client.done()) {
            if (kept.number() >= oldest) {
                done.add(kept);
                bytes += kept.result().bytes();
            }
        }
        StoredResult stored = bytes + result.bytes() > MAX_CLIENT_BYTES ? result.outcomeOnly() : result;
        done.add(new CachedResults.CompletedCommand(command.id().number(), command.part(), stored));
        return new CachedResults(client.id(), oldest, time, bytes + stored.bytes(), done);
    }

    private static void makeRoomForClient(Tx tx) {
        tx.table(CLIENTS).rows().values().stream()
                .filter(client -> client.time() + CLIENT_TTL_MILLIS < tx.time())
                .toList()
                .forEach(client -> tx.delete(CLIENTS, client.id()));
        Collection<CachedResults> remaining = tx.table(CLIENTS).rows().values();
        if (remaining.size() >= MAX_CLIENTS) {
            tx.delete(CLIENTS, Collections.min(remaining, LEAST_RECENT_FIRST).id());
        }
    }

    /**
     * Frees space for the results of {@code updated} by shrinking the results of other clients. Only clients above
     * {@link #SMALL_CLIENT_BYTES} are considered, starting with the least recently active one. An idle client is
     * removed entirely. An active client may still retry a write, so it keeps the outcome of each write and loses only
     * the result values.
     *
     * @return whether the results of {@code updated} now fit
     */
    private static boolean makeRoomForBytes(Tx tx, CachedResults updated) {
        List<CachedResults> large = tx.table(CLIENTS).rows().values().stream()
                .filter(client ->
                        client.bytes() > SMALL_CLIENT_BYTES && !client.id().equals(updated.id()))
                .sorted(LEAST_RECENT_FIRST)
                .toList();
        long excess =
                updated.bytes() + large.stream().mapToLong(CachedResults::bytes).sum() - MAX_LARGE_CLIENTS_BYTES;
        for (int i = 0; i < large.size() && excess > 0; i++) {
            CachedResults client = large.get(i);
            excess -= client.bytes();
            if (client.time() + IDLE_TIMEOUT_MILLIS < tx.time()) {
                tx.delete(CLIENTS, client.id());
            } else {
                CachedResults shrunk = outcomesOnly(client);
                tx.put(CLIENTS, shrunk);
                excess += shrunk.bytes() > SMALL_CLIENT_BYTES ? shrunk.bytes() : 0;
            }
        }
        return excess <= 0;
    }

    private static CachedResults outcomesOnly(CachedResults client) {
        List<CachedResults.CompletedCommand> done = client.done().stream()
                .map(each -> new CachedResults.CompletedCommand(
                        each.number(), each.part(), each.result().outcomeOnly()))
                .toList();
        return new CachedResults(
                client.id(), client.oldest(), client.time(), done.size() * StoredResult.OVERHEAD_BYTES, done);
    }
}
