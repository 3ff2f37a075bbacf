package registry.server.rpc;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.time.Duration;
import java.util.List;
import java.util.concurrent.Semaphore;
import java.util.concurrent.locks.LockSupport;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import registry.common.acl.Authorizer;
import registry.common.acl.CompiledPolicy;
import registry.common.os.HeapMonitor;
import registry.common.task.Clock;
import registry.rpc.ApiResponse;
import registry.rpc.Credential;
import registry.rpc.RpcRoute;
import registry.rpc.ServerRequest;
import registry.server.TestServer;
import registry.server.fsm.Fsm;
import registry.server.raft.LocalConsensus;
import registry.server.state.State;
import registry.server.state.StateStore;
import registry.server.state.StateWatches;
import registry.server.state.Tx;

/**
 * Tests that a blocking query notices an event that arrives just before it waits. There is no race: the query's own
 * thread causes the event and then parks, as it would for a contended lock.
 */
class LostWakeupTest {
    private static final String DATA = "data";
    private static final RpcRoute ROUTE = new RpcRoute.Unknown("Test.Read", RpcRoute.Kind.QUERY);

    private final StateStore store = new StateStore(new StateWatches(waiters -> waiters.forEach(Semaphore::release)));
    private final LocalConsensus consensus =
            new LocalConsensus(new Fsm(store, Clock.SYSTEM, () -> {}, () -> {}, _ -> {}, HeapMonitor.ofProcess()));
    private final Hook beforeRegistration = new Hook();
    private final Hook beforeWait = new Hook();
    private final ReadPlan plan = ReadPlan.of(
            List.of(DATA),
            state -> {
                beforeWait.runOnce();
                return state.index(DATA);
            },
            (_, caller) -> caller.rules().equals(CompiledPolicy.ALL));

    @AutoClose
    private final BlockingQueries reads =
            new BlockingQueries(store, consensus, _ -> plan, BlockingQueries.newCache(), new RevocableAccess());

    @BeforeEach
    void writeData() {
        commit(DATA);
    }

    @Test
    void noticesCommit() {
        beforeWait.event = () -> commit(DATA);

        assertThat(query().index()).isEqualTo(2);
    }

    @Test
    void noticesChangeOfPermissions() {
        beforeWait.event = () -> commit(TokenResolver.SCOPE);

        assertThat(query().body()).asString().startsWith("false");
    }

    @Test
    void noticesRestore() {
        var restored = new StateStore(new StateWatches(_ -> {}));
        restored.commit(change(DATA));
        beforeWait.event = () -> store.replace(restored.current());

        assertThat(query().index()).isEqualTo(2);
    }

    @Test
    void noticesLossOfLeadership() {
        beforeWait.event = () -> {
            consensus.depose();
            reads.leadershipLost();
        };

        assertQueryIsRejected();
    }

    @Test
    void noticesShutdown() {
        beforeWait.event = reads::close;

        assertQueryIsRejected();
    }

    @Test
    void noticesAbandon() {
        beforeWait.event = reads::abandonBlockedReads;

        assertQueryIsRejected();
    }

    @Test
    void noticesAbandonBeforeRegistration() {
        beforeRegistration.event = reads::abandonBlockedReads;

        assertQueryIsRejected();
    }

    private void assertQueryIsRejected() {
        assertThatThrownBy(this::query).hasRootCauseMessage("No cluster leader");
    }

    /** Returns the response, or throws long before the query's wait time ends. */
    private ApiResponse query() {
        ServerRequest request = ServerRequest.of(ROUTE, Credential.NONE).waiting(1, Duration.ofHours(1));
        return TestServer.get(new TestServer.Pending(() -> reads.read(request)));
    }

    private void commit(String scope) {
        store.commit(change(scope));
        store.wake();
    }

    private Tx change(String scope) {
        var tx = new Tx(store.current(), store.current().index() + 1, 0);
        tx.bumpIndex(scope);
        return tx;
    }

    private static final class Hook {
        Runnable event = () -> {};

        void runOnce() {
            event.run();
            event = () -> {};
            LockSupport.parkNanos(1);
        }
    }

    /** An ACL filter whose caller loses all permissions with the first write to ACL data. */
    private final class RevocableAccess implements AclFilter {
        @Override
        public Authorizer caller(State state, ServerRequest request) {
            beforeRegistration.runOnce();
            return state.index(TokenResolver.SCOPE) == 0
                    ? Authorizer.ALLOW_ALL
                    : new Authorizer(Authorizer.ANONYMOUS, CompiledPolicy.of(List.of(), false), false);
        }

        @Override
        public State visible(State state, Authorizer caller, ServerRequest request, Runnable onRow) {
            return state;
        }

        @Override
        public boolean isFiltered(Authorizer caller, ServerRequest request, boolean hidden) {
            return false;
        }
    }
}
