package registry.server.fsm;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;

import java.io.ByteArrayInputStream;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.SplittableRandom;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import registry.api.ApiException;
import registry.api.CatalogRegistration;
import registry.api.KvPair;
import registry.api.KvWrite;
import registry.api.json.Json;
import registry.common.identity.ServerStatus;
import registry.common.os.HeapMonitor;
import registry.common.task.VirtualClock;
import registry.server.catalog.CatalogOp;
import registry.server.feature.HeapAdmission.Pressure;
import registry.server.feature.HeapAdmission.Usage;
import registry.server.kv.KvOp;
import registry.server.kv.KvTable;
import registry.server.leader.MemoryAdmissionControl;
import registry.server.raft.Consensus;
import registry.server.raft.LocalConsensus;
import registry.server.rpc.Proposer;
import registry.server.snapshot.Archives;
import registry.server.snapshot.RestoreOp;
import registry.server.snapshot.RestoreTable;
import registry.server.snapshot.SnapshotArchive;
import registry.server.state.Op;
import registry.server.state.State;
import registry.server.state.StateStore;
import registry.server.state.StateWatches;

/**
 * Fills, empties, restores and restarts three servers whose heaps differ by a factor of up to 32. The state machines
 * and the admission control are real. The heaps are models with random garbage, and their reports arrive late or not at
 * all. {@code UnequalHeapsIT} uses real heaps.
 */
class UnequalHeapsTest {
    @Test
    void smallestHeapDecidesWhicheverServerLeads() throws IOException {
        run(1, 3);
    }

    @Test
    void rejectionNamesEitherOfTwoEqualHeaps() throws IOException {
        run(1_799_550_017, 1);
    }

    @Test
    @Tag("soak")
    void smallestHeapDecidesWithManySeeds() throws IOException {
        run(Long.getLong("registry.seed", 1), 100);
    }

    private static void run(long firstSeed, int seeds) throws IOException {
        for (long seed = firstSeed; seed < firstSeed + seeds; seed++) {
            try {
                new Simulation(seed).run();
            } catch (AssertionError | OutOfMemoryError | ApiException e) {
                throw new AssertionError("seed " + seed + ": " + e.getMessage(), e);
            }
        }
    }

    private static final class Simulation implements Proposer {
        private final SplittableRandom random;
        private final VirtualClock clock = new VirtualClock();
        private final List<byte[]> log = new ArrayList<>();
        private final List<Host> hosts = new ArrayList<>();
        private final Map<String, ServerStatus.Heap> reports = new HashMap<>();
        private final long smallestMax;

        /** The real overhead of a key, which the servers can only estimate. */
        private final int keyOverhead;

        private final int maxValueBytes;
        private Host leader;
        private int nextKey;

        Simulation(long seed) {
            random = new SplittableRandom(seed);
            smallestMax = random.nextLong(500_000, 1_000_000);
            keyOverhead = random.nextInt(150, 260);
            maxValueBytes = random.nextInt(2_000, 10_000);
            int small = random.nextInt(3);
            for (int i = 0; i < 3; i++) {
                hosts.add(new Host("s" + i, smallestMax << (i == small ? 0 : random.nextInt(6))));
            }
        }

        void run() throws IOException {
            for (Host next : hosts) {
                leader = next;
                hosts.forEach(this::exchange);
                fill(random.nextInt(2, 25));
                byte[] small = Archives.of(leader.store.current(), Fsm.TABLES);
                churn();
                restore(small);
                restartFollower();
                fill(100);
                byte[] large = Archives.of(leader.store.current(), Fsm.TABLES);
                assertThat(restore(large)).as("restore into a full heap").isFalse();
                restartFollower();
                deleteAll();
                restore(random.nextBoolean() ? small : large);
                deleteAll();
            }
        }

        /** Writes new keys until they take a share of the smallest heap, or one is rejected. */
        private void fill(int percent) {
            Host follower = follower();
            // The last report of a server that is down must protect it until it returns.
            follower.isSilent = random.nextInt(3) == 0;
            boolean wasWarned = false;
            while (keyBytes(leader.store.current()) < smallestMax * percent / 100) {
                try {
                    write(KvWrite.Verb.SET, "k/" + nextKey++);
                } catch (ApiException e) {
                    assertThat(wasWarned).as("a risk precedes the rejection").isTrue();
                    assertRejectionIsJustified(e);
                    break;
                }
                Pressure pressure = leader.admission.pressure();
                for (Usage heap : pressure.servers()) {
                    assertThat(host(heap.node()).percentWithLeaderState()).isGreaterThan(42);
                    wasWarned = true;
                }
            }
            follower.isSilent = false;
            hosts.forEach(this::exchange);
        }

        private void assertRejectionIsJustified(ApiException rejection) {
            Pressure pressure = leader.admission.pressure();
            assertThat(pressure.rejectsNewKeys()).isTrue();
            Usage worst = pressure.servers().getFirst();
            assertThat(host(worst.node()).percentWithLeaderState()).isBetween(56L, 74L);
            // A write checks the leader's own heap, while pressure() uses the leader's last report, which can be lower.
            // They may therefore name different servers with equal heaps.
            assertThat(pressure.servers()).anySatisfy(heap -> {
                assertThat(rejection).hasMessageContaining("heap memory on server \"" + heap.node() + "\"");
                assertThat(heap.maxBytes()).isEqualTo(worst.maxBytes());
                assertThat(host(heap.node()).percentWithLeaderState()).isBetween(56L, 74L);
            });
            String json = "{\"Node\": \"n%d\", \"Address\": \"10.0.0.1\"}".formatted(nextKey);
            leader.admission.propose(
                    new CatalogOp.Register(Json.read(json.getBytes(UTF_8), CatalogRegistration.class)));
        }

        /** Overwrites keys, which produces only garbage. */
        private void churn() {
            for (int i = 0; i < 100; i++) {
                write(KvWrite.Verb.SET, "k/churn");
            }
        }

        private void deleteAll() {
            write(KvWrite.Verb.DELETE_TREE, "k/");
            hosts.forEach(this::exchange);
            assertThat(leader.admission.pressure()).isEqualTo(new Pressure(List.of(), false));
            write(KvWrite.Verb.SET, "k/first");
        }

        private void write(KvWrite.Verb verb, String key) {
            var value = new byte[random.nextInt(maxValueBytes)];
            int collections = leader.collections;
            leader.admission.propose(new KvOp.Write(new KvWrite(verb, key, value, 0, 0, "")));
            hosts.forEach(Host::addGarbage);
            clock.advance(Duration.ofMillis(10));
            if (random.nextInt(20) == 0) {
                hosts.forEach(this::exchange);
            }
            if (leader.max >= 8 * smallestMax) {
                assertThat(leader.collections).as("collections").isEqualTo(collections);
            }
        }

        private boolean restore(byte[] archive) throws IOException {
            State before = leader.store.current();
            long restored = keyBytes(SnapshotArchive.read(new ByteArrayInputStream(archive), Fsm.TABLES)
                    .state());
            long spare = smallestMax * 4 / 5 - keyBytes(before) - archive.length - 2 * restored;
            try {
                leader.admission.propose(new RestoreOp.Stage("r", 0, archive));
                hosts.forEach(this::exchange);
                leader.admission.propose(new RestoreOp.Commit("r", 1));
            } catch (ApiException e) {
                assertThat(e).hasMessageContainingAll("not enough heap memory", "REGISTRY_HEAP=");
                assertThat(spare).as("room for the restore").isLessThan(smallestMax / 4);
                leader.admission.propose(new RestoreOp.Drop("r"));
                assertThat(leader.store.current().table(KvTable.PAIRS)).isSameAs(before.table(KvTable.PAIRS));
                return false;
            }
            for (Host host : hosts) {
                assertThat(host.baseline + keyBytes(before) + archive.length + restored)
                        .as("peak usage of " + host.name)
                        .isLessThan(host.max);
                exchange(host);
            }
            return true;
        }

        private void restartFollower() throws IOException {
            Host host = follower();
            var snapshot = new ByteArrayOutputStream();
            host.fsm.snapshot().writeTo(snapshot);
            host.start();
            host.fsm.load(new ByteArrayInputStream(snapshot.toByteArray()));
            exchange(host);
            assertThat(host.fsm.stateBytes()).isEqualTo(leader.fsm.stateBytes());
        }

        /** Replicates the log to a server, and delivers its report. */
        private void exchange(Host host) {
            if (!host.isSilent) {
                host.catchUp();
                reports.put(host.name, host.fsm.reportHeap());
                hosts.forEach(each -> each.consensus.setHeaps(peers(), reports));
            }
        }

        private List<Consensus.Peer> peers() {
            return hosts.stream()
                    .map(host -> new Consensus.Peer(host.name, host.name, "", host == leader, true))
                    .toList();
        }

        @Override
        @SuppressWarnings("unchecked")
        public <R> R propose(Op<R> op) {
            log.add(CommandCodec.encode(op, 0, 0));
            Object result = leader.catchUp();
            assertThat(result).isNotInstanceOf(ApiException.class);
            return (R) result;
        }

        private Host follower() {
            return hosts.get((hosts.indexOf(leader) + random.nextInt(1, 3)) % 3);
        }

        private Host host(String name) {
            return hosts.stream()
                    .filter(host -> host.name.equals(name))
                    .findAny()
                    .orElseThrow();
        }

        private long keyBytes(State state) {
            long bytes = 0;
            for (KvPair pair : state.table(KvTable.PAIRS).rows().values()) {
                bytes += keyOverhead + (pair.value() == null ? 0 : pair.value().length);
            }
            return bytes;
        }

        private final class Host {
            final String name;
            final long max;
            final long baseline;
            StateStore store;
            Fsm fsm;
            LocalConsensus consensus;
            MemoryAdmissionControl admission;
            boolean isSilent;
            int collections;
            private int applied;
            private long garbage;

            Host(String name, long max) {
                this.name = name;
                this.max = max;
                this.baseline = smallestMax * random.nextInt(22, 26) / 100;
                start();
            }

            void start() {
                var heap = new HeapMonitor(
                        max,
                        () -> live() + garbage,
                        () -> new HeapMonitor.OldGenUsage(live() + garbage, live()),
                        this::collect,
                        clock);
                store = new StateStore(new StateWatches(_ -> {}));
                fsm = new Fsm(store, clock, () -> {}, () -> {}, _ -> {}, heap);
                consensus = new LocalConsensus(fsm);
                admission = new MemoryAdmissionControl(
                        Simulation.this,
                        store,
                        consensus,
                        name,
                        heap,
                        fsm::stateBytes,
                        fsm::applicationBytes,
                        Features.tables());
            }

            long live() {
                State state = store.current();
                return baseline
                        + keyBytes(state)
                        + state.table(RestoreTable.PARTS).rows().values().stream()
                                .mapToLong(chunk -> chunk.bytes().length)
                                .sum();
            }

            long percentWithLeaderState() {
                return 100 * (baseline + keyBytes(leader.store.current())) / max;
            }

            void addGarbage() {
                garbage = random.nextLong(Math.max(1, (max - live()) / 2));
            }

            private void collect() {
                collections++;
                garbage = 0;
                clock.advance(Duration.ofMillis(1));
            }

            Object catchUp() {
                Object result = null;
                while (applied < log.size()) {
                    byte[] command = log.get(applied++);
                    result = fsm.apply(applied, command);
                }
                return result;
            }
        }
    }
}
