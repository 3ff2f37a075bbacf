package registry.server.dedup;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.io.ByteArrayInputStream;
import java.io.ByteArrayOutputStream;
import java.util.ArrayList;
import java.util.List;
import java.util.stream.LongStream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import registry.api.ApiException;
import registry.api.TxnResult;
import registry.rpc.RequestId;
import registry.rpc.WriteContext;
import registry.server.state.Op;
import registry.server.state.ResultType;
import registry.server.state.State;
import registry.server.state.StateCodec;
import registry.server.state.TableDef;
import registry.server.state.Tx;
import registry.server.txn.TxnResultType;

/** Tests the deduplication of commands that arrive repeatedly, late or out of order. */
class DedupTest {
    private static final TableDef<String> APPLIED = TableDef.of("applied", String.class, row -> row, List.of());
    private static final List<TableDef<?>> TABLES = List.of(APPLIED, DedupTable.CLIENTS);

    private State state = State.empty();
    private long time = 1;

    /** A command that adds a row and returns the previous number of rows. */
    private record Add(String row) implements Op<String> {
        @Override
        public String apply(Tx tx) {
            if (row.isEmpty()) {
                throw ApiException.rejected("nothing to add");
            }
            String count = Integer.toString(tx.table(APPLIED).rows().size());
            tx.put(APPLIED, row + "-" + count);
            return count;
        }
    }

    private Object apply(RequestId id, int part, Op<String> op) {
        return apply(id, part, op, ResultType.STRING);
    }

    private <R> Object apply(RequestId id, int part, Op<R> op, ResultType<R> resultType) {
        Tx tx = new Tx(state, state.index() + 1, time);
        Object result = new DedupOp<>(id, part, op, resultType).apply(tx);
        state = after(tx);
        return result;
    }

    private static State after(Tx tx) {
        var store = new registry.server.state.StateStore(new registry.server.state.StateWatches(w -> {}));
        store.commit(tx);
        return store.current();
    }

    private static RequestId id(long number, long oldest) {
        return new RequestId("c1", number, oldest);
    }

    private int applied() {
        return state.table(APPLIED).rows().size();
    }

    private CachedResults client(String name) {
        return state.table(DedupTable.CLIENTS).get(name);
    }

    @Test
    void duplicateCommandReturnsStoredResult() {
        assertThat(apply(id(1, 1), 0, new Add("a"))).isEqualTo("0");
        assertThat(apply(id(2, 1), 0, new Add("b"))).isEqualTo("1");
        assertThat(apply(id(1, 1), 0, new Add("a"))).isEqualTo("0");
        assertThat(apply(id(1, 1), 1, new Add("c"))).as("another part").isEqualTo("2");
        assertThat(apply(new RequestId("c2", 1, 1), 0, new Add("d"))).isEqualTo("3");
        assertThat(applied()).isEqualTo(4);
    }

    /**
     * A client may have only a limited number of pending writes, because every server must store their results in case
     * the client retries.
     */
    @Test
    void rejectsWriteBeyondWindow() {
        assertThat(apply(id(RequestId.WINDOW, 1), 0, new Add("a"))).isEqualTo("0");
        assertThatThrownBy(() -> apply(id(RequestId.WINDOW + 1, 1), 0, new Add("b")))
                .hasMessageContaining("at most 1024 pending writes");
    }

    /**
     * Snapshots must include the stored results, so that a server that has loaded a snapshot still recognizes duplicate
     * commands.
     */
    @Test
    void storedResultsSurviveSnapshot() throws Exception {
        apply(id(1, 1), 0, new Add("a"));
        var out = new ByteArrayOutputStream();
        new StateCodec(TABLES).write(state, out);
        state = new StateCodec(TABLES).read(new ByteArrayInputStream(out.toByteArray()));
        assertThat(apply(id(1, 1), 0, new Add("a"))).isEqualTo("0");
        assertThat(applied()).isEqualTo(1);
    }

    @Test
    void dropsAcknowledgedResultsAndRejectsLateDuplicates() {
        for (int number = 1; number <= 10; number++) {
            apply(id(number, Math.max(1, number - 2)), 0, new Add("a" + number));
        }
        assertThat(client("c1").done()).hasSize(3);
        assertThatThrownBy(() -> apply(id(7, 7), 0, new Add("a7"))).hasMessageContaining("stale write rejected");
        assertThat(applied()).isEqualTo(10);
    }

    @Test
    void retryOfRejectedWriteIsRejectedAgain() {
        assertThat(apply(id(1, 1), 0, new Add(""))).isInstanceOf(ApiException.class);
        assertThatThrownBy(() -> apply(id(1, 1), 0, new Add("a"))).hasMessage("nothing to add");
        assertThat(applied()).isZero();
    }

    @Test
    void extremeNumbersDoNotBypassTheWindow() {
        assertThatThrownBy(() -> apply(id(5_000, Long.MIN_VALUE), 0, new Add("a")))
                .hasMessageContaining("pending writes");
        assertThatThrownBy(() -> apply(id(Long.MIN_VALUE, 1), 0, new Add("a"))).hasMessageContaining("pending writes");
    }

    @Test
    void oversizedResultKeepsOnlyItsOutcome() {
        String large = "x".repeat(StoredResult.MAX_VALUE_CHARS + 1);
        Op<TxnResult> rolledBack = _ -> TxnResult.failed(List.of(new TxnResult.Failure(3, large)));
        Op<String> rejected = _ -> {
            throw ApiException.notFound(large);
        };
        apply(id(1, 1), 0, _ -> large);
        apply(id(2, 1), 0, rolledBack, new TxnResultType());
        apply(id(3, 1), 0, rejected);

        assertThat(client("c1").bytes()).isEqualTo(3 * StoredResult.OVERHEAD_BYTES);
        assertThatThrownBy(() -> apply(id(1, 1), 0, new Add("a"))).hasMessageContaining("was applied");
        assertThat(((TxnResult) apply(id(2, 1), 0, rolledBack, new TxnResultType())).errors())
                .hasSize(1);
        assertThatThrownBy(() -> apply(id(3, 1), 0, new Add("a")))
                .isInstanceOfSatisfying(
                        ApiException.class, e -> assertThat(e.kind()).isEqualTo(ApiException.Kind.NOT_FOUND));
    }

    @Test
    void fullTableRejectsWritesInsteadOfForgettingActiveClients() {
        List<CachedResults.CompletedCommand> window = LongStream.rangeClosed(1, RequestId.WINDOW)
                .mapToObj(number ->
                        new CachedResults.CompletedCommand(number, 0, StoredResult.of(true, ResultType.BOOLEAN)))
                .toList();
        int bytes = window.size() * StoredResult.OVERHEAD_BYTES;
        Tx fill = new Tx(state, state.index() + 1, time);
        for (int client = 0; client < DedupTable.MAX_LARGE_CLIENTS_BYTES / bytes; client++) {
            fill.put(DedupTable.CLIENTS, new CachedResults("c" + client, 1, time, bytes, window));
        }
        state = after(fill);

        assertThatThrownBy(() -> {
                    for (int number = 1; number <= RequestId.WINDOW; number++) {
                        apply(new RequestId("another", number, 1), 0, _ -> true, ResultType.BOOLEAN);
                    }
                })
                .hasMessageContaining("try again later");

        assertThat(apply(new RequestId("c0", 1, 1), 0, _ -> false, ResultType.BOOLEAN))
                .isEqualTo(true);
        assertThat(apply(new RequestId("small", 1, 1), 0, _ -> true, ResultType.BOOLEAN))
                .isEqualTo(true);
    }

    @Test
    void storedResultsAreBoundedInBytes() {
        String value = "x".repeat(StoredResult.MAX_VALUE_CHARS);
        for (int client = 0; client < 100; client++) {
            for (int number = 1; number <= 20; number++) {
                time++;
                apply(new RequestId("c" + client, number, 1), 0, _ -> value);
            }
        }
        long total = state.table(DedupTable.CLIENTS).rows().values().stream()
                .mapToLong(CachedResults::bytes)
                .sum();
        assertThat(total).isLessThan(DedupTable.MAX_LARGE_CLIENTS_BYTES + 100L * DedupTable.SMALL_CLIENT_BYTES);
        assertThatThrownBy(() -> apply(new RequestId("c0", 1, 1), 0, new Add("a")))
                .as("the outcome is still known")
                .hasMessageContaining("was applied");
    }

    @Test
    void retryThatExpectsAnotherResultTypeReportsLostResult() {
        apply(id(1, 1), 0, _ -> 7, ResultType.INTEGER);
        assertThatThrownBy(() -> apply(id(1, 1), 0, new Add("a"))).hasMessageContaining("was lost");
        assertThat(DedupTable.outcome(state, id(1, 1))).isPresent();
        assertThat(DedupTable.outcome(state, id(2, 1))).isEmpty();
        assertThat(DedupTable.outcome(state, new RequestId("c2", 1, 1))).isEmpty();
    }

    @Test
    void removesClientsInactiveForOneDay() {
        apply(new RequestId("old", 1, 1), 0, new Add("a"));
        time += 25 * 60 * 60 * 1000L;
        apply(new RequestId("new", 1, 1), 0, new Add("b"));
        assertThat(state.table(DedupTable.CLIENTS).rows()).containsOnlyKeys("new");
    }

    @Test
    @Tag("verify")
    void evictsLeastRecentClientWhenTableIsFull() {
        for (int i = 0; i < 5000; i++) {
            time++;
            apply(new RequestId("c" + i, 1, 1), 0, _ -> true, ResultType.BOOLEAN);
        }
        assertThat(state.table(DedupTable.CLIENTS).rows()).hasSize(4096).doesNotContainKey("c0");
    }

    @Test
    void wrapsCommandsOnlyWithinWriteContext() {
        Op<String> op = new Add("a");
        assertThat(DedupOp.wrap(op, ResultType.STRING)).isSameAs(op);
        var wrapped = new ArrayList<Op<?>>();
        WriteContext.as(id(3, 1), () -> {
            wrapped.add(DedupOp.wrap(op, ResultType.STRING));
            wrapped.add(DedupOp.wrap(op, ResultType.STRING));
            return WriteContext.id();
        });
        assertThat(wrapped)
                .containsExactly(
                        new DedupOp<>(id(3, 1), 0, op, ResultType.STRING),
                        new DedupOp<>(id(3, 1), 1, op, ResultType.STRING));
    }
}
