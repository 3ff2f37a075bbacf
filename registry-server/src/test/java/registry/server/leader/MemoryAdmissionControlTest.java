package registry.server.leader;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static registry.testsupport.Waits.awaitWakeUp;

import java.io.ByteArrayOutputStream;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import registry.api.CatalogDeregistration;
import registry.api.CatalogRegistration;
import registry.api.KvWrite;
import registry.api.PreparedQuery;
import registry.api.Session;
import registry.api.Txn;
import registry.api.json.Json;
import registry.common.identity.ServerStatus;
import registry.common.os.HeapMonitor;
import registry.common.task.VirtualClock;
import registry.server.catalog.CatalogOp;
import registry.server.fsm.Features;
import registry.server.fsm.Fsm;
import registry.server.fsm.LogProposer;
import registry.server.kv.KvOp;
import registry.server.preparedquery.QueryOp;
import registry.server.raft.Consensus;
import registry.server.raft.LocalConsensus;
import registry.server.rpc.Proposer;
import registry.server.session.SessionOp;
import registry.server.snapshot.ArchiveInfo;
import registry.server.snapshot.RestoreOp;
import registry.server.snapshot.SnapshotArchive;
import registry.server.state.Op;
import registry.server.state.StateStore;
import registry.server.state.StateWatches;
import registry.server.txn.TxnOp;

/** Tests a leader with a 64 MB heap, of which 40 MB are the old generation. */
class MemoryAdmissionControlTest {
    private static final long MB = 1 << 20;
    private static final String SESSION = "8fb8ad42-3ab8-4a5c-9ff1-1ba3c1f6a2ab";
    private static final String HEAP_FULL_ERROR = "not enough heap memory on server ";

    private final StateStore store = new StateStore(new StateWatches(waiters -> {}));
    private final Fsm fsm = new Fsm(store, new VirtualClock(), () -> {}, () -> {}, line -> {}, HeapMonitor.ofProcess());
    private final LocalConsensus consensus = new LocalConsensus(fsm);

    private long live = 20 * MB;
    private final MemoryAdmissionControl limit = new MemoryAdmissionControl(
            new LogProposer(consensus, fsm, new VirtualClock()),
            store,
            consensus,
            "id-1",
            new HeapMonitor(
                    40 * MB, () -> live, () -> new HeapMonitor.OldGenUsage(live, live), () -> {}, new VirtualClock()),
            fsm::stateBytes,
            fsm::applicationBytes,
            Features.tables());

    private static Op<?> register(String json) {
        return new CatalogOp.Register(Json.read(json.getBytes(UTF_8), CatalogRegistration.class));
    }

    private static Op<?> service(String id, String status, String output) {
        return register("""
                {"Node": "n", "Address": "10.0.0.1", "Service": {"ID": "%s", "Service": "web"},
                 "Checks": [{"CheckID": "%s", "Name": "up", "ServiceID": "%s", "Status": "%s", "Output": "%s"}]}
                """.formatted(id, id, id, status, output));
    }

    private static Op<?> write(KvWrite.Verb verb, String key, int bytes) {
        return new KvOp.Write(new KvWrite(verb, key, new byte[bytes], 0, 0, SESSION));
    }

    private static Op<?> set(String key, int bytes) {
        return write(KvWrite.Verb.SET, key, bytes);
    }

    private static Op<?> transaction(String verb, String key) {
        var step = new Txn.Kv(verb, key, new byte[9], 0, 0, "");
        return new TxnOp(new Txn(List.of(new Txn.Op(step, null, null, null))));
    }

    private static Op<?> session(String id) {
        return new SessionOp.Create(new Session(id, "", "n", 0, "release", "", List.of(), null, 0, 0), 0);
    }

    @BeforeEach
    void storeInitialData() {
        limit.propose(service("web", "passing", ""));
        limit.propose(session(SESSION));
        limit.propose(set("key", 100));
        limit.propose(set("other", 100));
    }

    private void assertRejected(Op<?> op, String server) {
        assertThatThrownBy(() -> limit.propose(op)).hasMessageContaining(HEAP_FULL_ERROR + server);
    }

    @Test
    void fullHeapRejectsNewRowsAndAdmitsOtherCommands() {
        live = 31 * MB;
        assertRejected(set("new", 1), "\"n1\": delete data, add memory, or raise REGISTRY_HEAP if");
        assertRejected(service("web2", "passing", ""), "\"n1\"");
        assertRejected(register("{\"Node\": \"m\", \"Address\": \"10.0.0.2\"}"), "\"n1\"");

        assertRejected(transaction("set", "new"), "\"n1\"");

        limit.propose(transaction("delete", "other"));
        limit.propose(service("web", "critical", "x".repeat(4000)));
        limit.propose(write(KvWrite.Verb.LOCK, "key", 120));
        limit.propose(new SessionOp.Destroy(SESSION));
        limit.propose(session(SESSION));
        limit.propose(write(KvWrite.Verb.DELETE, "key", 0));
        limit.propose(new CatalogOp.Deregister(new CatalogDeregistration("", "n", "web", "")));
        assertThat(store.current().index()).isEqualTo(11);

        live = 20 * MB;
        assertThat(limit.propose(set("new", 1))).isEqualTo(true);
    }

    @Test
    void limitsTotalGrowthOfExistingKeys() {
        live = 31 * MB;
        limit.propose(set("key", 700_000));
        limit.propose(set("key", 100));
        limit.propose(set("key", 700_000));
        assertRejected(set("other", 700_000), "\"n1\"");
        limit.propose(set("other", 90));
    }

    @Test
    void limitsGrowthOfExistingChecksWhileHeapIsFull() {
        limit.propose(service("web2", "passing", ""));
        live = 31 * MB;
        limit.propose(service("web", "critical", "x".repeat(1_000_000)));
        assertRejected(service("web2", "critical", "x".repeat(1_000_000)), "\"n1\"");
        limit.propose(service("web2", "critical", "connection refused"));
    }

    /** KV writes must not use up the memory that is reserved for catalog registrations. */
    @Test
    void reservesMemoryForRegistrations() {
        live = 26 * MB;
        limit.propose(set("new", 700_000));
        assertRejected(set("newer", 700_000), "\"n1\": delete data, add memory, or raise REGISTRY_HEAP if");
        limit.propose(service("web2", "passing", ""));
        limit.propose(register("{\"Node\": \"m\", \"Address\": \"10.0.0.2\"}"));
        // There is no room for another large key, but a client can still delete and rewrite the
        // existing one, and can still acquire locks.
        for (int i = 0; i < 10; i++) {
            limit.propose(write(KvWrite.Verb.DELETE, "new", 0));
            limit.propose(set("new", 700_000));
            limit.propose(write(KvWrite.Verb.LOCK, "key", 120));
        }
    }

    /** An expiration bypasses admission control. */
    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void keysThatAreDeletedWithTheirSessionReturnTheirAllowance(boolean bypassesAdmission) {
        Proposer ending = bypassesAdmission ? new LogProposer(consensus, fsm, new VirtualClock()) : limit;
        limit.propose(new SessionOp.Destroy(SESSION));
        live = 26 * MB;
        for (int i = 0; i < 5; i++) {
            limit.propose(
                    new SessionOp.Create(new Session(SESSION, "", "n", 0, "delete", "", List.of(), null, 0, 0), 0));
            assertThat(limit.propose(write(KvWrite.Verb.LOCK, "lock", 700_000))).isEqualTo(true);
            assertRejected(set("new", 700_000), "\"n1\"");
            ending.propose(new SessionOp.Destroy(SESSION));
        }
    }

    @Test
    void uncommittedWriteUsesAllowance() {
        live = 26 * MB;
        consensus.stall();
        var first = CompletableFuture.runAsync(() -> limit.propose(set("new", 700_000)));
        awaitWakeUp().until(() -> consensus.uncommitted() == 1);
        assertRejected(set("newer", 700_000), "\"n1\"");
        consensus.resume();
        first.join();
    }

    @Test
    void growthUnderAnotherLeaderUsesNoAllowance() {
        live = 26 * MB;
        limit.propose(set("key", 1));
        new LogProposer(consensus, fsm, new VirtualClock()).propose(set("large", 3_000_000));
        consensus.depose();
        consensus.elect();

        assertThat(limit.propose(set("new", 700_000))).isEqualTo(true);
    }

    /** A full heap causes elections, so each term must not add to it. */
    @Test
    void electionReturnsOnlyTheAllowanceOfDeletedData() {
        live = 31 * MB;
        limit.propose(set("key", 700_000));
        consensus.depose();
        consensus.elect();
        assertRejected(set("other", 700_000), "\"n1\"");

        new LogProposer(consensus, fsm, new VirtualClock()).propose(set("key", 100));
        consensus.depose();
        consensus.elect();
        assertThat(limit.propose(set("other", 700_000))).isEqualTo(true);
    }

    private void addPeer(Map<String, ServerStatus.Heap> reports) {
        consensus.setHeaps(
                List.of(consensus.peers().getFirst(), new Consensus.Peer("id-2", "n2", "127.0.0.2:8300", false, true)),
                reports);
    }

    private ServerStatus.Heap heap(long maxMegabytes, long liveMegabytes) {
        return new ServerStatus.Heap(maxMegabytes * MB, liveMegabytes * MB, fsm.stateBytes());
    }

    @Test
    void fullHeapOfAnyPeerRejectsNewKeys() {
        for (long max : List.of(20L, 100L)) {
            addPeer(Map.of("id-2", heap(max, max * 4 / 5)));
            assertRejected(set("new", 1), "\"n2\"");
            assertThat(limit.pressure().rejectsNewKeys()).isTrue();
        }
    }

    @Test
    void memoryOfLeaderDoesNotCountAgainstSmallerPeer() {
        addPeer(Map.of("id-2", heap(16, 4)));
        assertThat(limit.propose(set("new", 1))).isEqualTo(true);
        assertThat(limit.pressure().servers()).isEmpty();
    }

    @Test
    void ignoresPeerWithoutReportAndReportWithoutPeer() {
        addPeer(Map.of("id-3", heap(5, 5)));
        assertThat(limit.propose(set("new", 1))).isEqualTo(true);
        limit.checkRestore(10 * MB);
    }

    @Test
    void restoreAllowsForUnusableEndsOfHeapRegions() {
        limit.checkRestore(17 * MB);
        for (int i = 0; i < 6; i++) {
            limit.propose(set("large" + i, 512 << 10));
        }
        assertThatThrownBy(() -> limit.checkRestore(17 * MB)).hasMessageContaining(HEAP_FULL_ERROR);
    }

    @Test
    void rejectsRestoreUntilPeerHasSuggestedHeap() {
        live = 10 * MB;
        addPeer(Map.of("id-2", heap(24, 10)));
        assertThatThrownBy(() -> limit.checkRestore(20 * MB))
                .hasMessageContainingAll(HEAP_FULL_ERROR + "\"n2\"", "set REGISTRY_HEAP=64m");
        addPeer(Map.of("id-2", heap(40, 10)));
        limit.checkRestore(20 * MB);
    }

    @Test
    @Tag("verify")
    void restoreRequiresMemoryForBothStates() throws Exception {
        var archive = new ByteArrayOutputStream();
        limit.propose(set("key", 9_000_000));
        SnapshotArchive.write(
                new ArchiveInfo("", 1, 1, SnapshotArchive.VERSION, "", "", ""), store.current(), Fsm.TABLES, archive);
        limit.propose(new RestoreOp.Stage("r", 0, archive.toByteArray()));
        live = 29 * MB;
        assertThatThrownBy(() -> limit.propose(new RestoreOp.Commit("r", 1)))
                .hasMessageContainingAll(HEAP_FULL_ERROR + "\"n1\"", "set REGISTRY_HEAP=128m");
        live = 20 * MB;
        assertThat(limit.propose(new RestoreOp.Commit("r", 1))).isEqualTo(true);
    }

    @Test
    void restoredDataUsesNoAllowance() throws Exception {
        var archive = new ByteArrayOutputStream();
        limit.propose(set("key", 2_000_000));
        SnapshotArchive.write(
                new ArchiveInfo("", 1, 1, SnapshotArchive.VERSION, "", "", ""), store.current(), Fsm.TABLES, archive);
        limit.propose(set("key", 1));
        live = 26 * MB;
        limit.propose(new RestoreOp.Stage("r", 0, archive.toByteArray()));
        limit.propose(new RestoreOp.Commit("r", 1));

        limit.propose(set("new", 700_000));
        assertRejected(set("newer", 700_000), "\"n1\"");
    }

    @Test
    void preparedQueriesCannotUseMemoryReservedForRegistrations() {
        live = 26 * MB;
        limit.propose(namelessQuery("first", 700_000));

        assertRejected(namelessQuery("second", 700_000), "\"n1\"");
        limit.propose(service("web2", "passing", ""));

        limit.propose(new QueryOp.Delete("first"));
        limit.propose(namelessQuery("second", 700_000));
    }

    private static Op<?> namelessQuery(String id, int bytes) {
        String json = """
                {"ID": "%s", "Name": "", "Session": "%s", "Service": {"Service": "web", "Tags": ["%s"]}}
                """.formatted(id, SESSION, "x".repeat(bytes));
        return new QueryOp.Create(Json.read(json.getBytes(UTF_8), PreparedQuery.class));
    }
}
