package registry.server.session;

import static org.assertj.core.api.Assertions.assertThat;
import static registry.server.session.SimulatedServers.GRACE;
import static registry.server.session.SimulatedServers.succeeds;

import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.Set;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import registry.server.session.SimulatedServers.Server;
import registry.server.snapshot.RestoreOp;
import registry.server.state.Op;

/**
 * Renews sessions on random servers during elections, failed transfers, stalled disks and restores, which also occur in
 * the middle of a renewal or an expiration. It verifies two properties:
 *
 * <ul>
 *   <li>A session lasts for twice its TTL after a successful renewal, its creation or a restore.
 *   <li>A leader whose disks work expires it no later than that, or than twice its TTL after the leader's first run.
 * </ul>
 */
class SessionSimulationTest {
    private static final int STEPS = 300;

    @Test
    void sessionsExpireNeitherEarlyNorLate() {
        simulate(150);
    }

    @Test
    @Tag("soak")
    void sessionsExpireNeitherEarlyNorLateInManyRuns() {
        simulate(5_000);
    }

    private static void simulate(int runs) {
        long firstSeed = Long.getLong("registry.seed", 1);
        int renewals = 0;
        int expirations = 0;
        for (long seed = firstSeed; seed < firstSeed + runs; seed++) {
            var run = new Run(seed);
            for (int step = 0; step < STEPS; step++) {
                run.step();
            }
            renewals += run.renewals;
            expirations += run.expirations;
        }
        assertThat(renewals).isGreaterThan(10 * runs);
        assertThat(expirations).isGreaterThan(runs);
    }

    private static final class Run {
        private final SimulatedServers servers = new SimulatedServers();
        private final long seed;
        private final Random random;
        private final List<String> ids = new ArrayList<>();

        /** The time before which each session must not expire. */
        private final Map<String, Long> earliest = new HashMap<>();

        /** The time by which each session must expire. It is unknown until the leader task has seen the session. */
        private final Map<String, Long> latest = new HashMap<>();

        /** The sessions whose expiration is pending. A restore does not revoke that decision. */
        private final Set<String> decided = new HashSet<>();

        private Set<String> live = Set.of();
        private byte[] snapshot = servers.saveSnapshot();
        private boolean hasRunInTerm = true;
        private int renewals;
        private int expirations;

        Run(long seed) {
            this.seed = seed;
            random = new Random(seed * 0x9E3779B97F4A7C15L);
            servers.onDecision = decided::addAll;
            servers.onCommit = this::checkCommit;
        }

        void step() {
            int choice = random.nextInt(100);
            if (choice < 5 || ids.isEmpty()) {
                succeeds(this::create);
            } else if (choice < 45) {
                // The newest sessions are renewed, and the older ones are abandoned.
                renew(ids.get(Math.max(0, ids.size() - 1 - random.nextInt(3))));
            } else if (choice < 70) {
                runTask(randomServer());
            } else if (choice < 73) {
                servers.afterConfirmation = this::severalSteps;
            } else if (choice < 75) {
                servers.afterDecision = this::severalSteps;
            } else {
                changeCluster();
            }
            servers.clock.advance(Duration.ofMillis(random.nextInt(2_000)));
        }

        /** Runs while a renewal or an expiration is paused. A server runs only one leader task at a time. */
        private void severalSteps() {
            for (int i = random.nextInt(40); i > 0; i--) {
                if (random.nextBoolean()) {
                    changeCluster();
                } else {
                    renew(ids.get(random.nextInt(ids.size())));
                }
            }
        }

        private void changeCluster() {
            switch (random.nextInt(16)) {
                case 0 -> elect();
                case 1 -> servers.leader.stopLeading();
                case 2, 3, 4, 5 -> servers.leader.startLeading();
                case 6 -> servers.stallDisks();
                case 7, 8 -> servers.resumeDisks();
                case 9 -> snapshot = servers.saveSnapshot();
                case 10 -> succeeds(() -> servers.restore(snapshot));
                case 11 -> succeeds(() -> servers.leader.propose(new SessionOp.Destroy("stores the cluster time")));
                case 12 -> servers.clock.advance(Duration.ofMillis(random.nextLong(GRACE.toMillis())));
                default -> randomServer().follow();
            }
        }

        private Server randomServer() {
            return random.nextInt(4) > 0 ? servers.leader : servers.all.get(random.nextInt(servers.all.size()));
        }

        private void elect() {
            servers.elect(servers.all.get(random.nextInt(servers.all.size())), random.nextBoolean());
            latest.clear();
            decided.clear();
            hasRunInTerm = false;
        }

        private void create() {
            String id = servers.create();
            ids.add(id);
            earliest.put(id, deadline());
            if (hasRunInTerm) {
                latest.put(id, deadline());
            }
        }

        private void renew(String id) {
            long deadlineAtRequest = deadline();
            Server server = randomServer();
            if (server.renew(id)) {
                renewals++;
                earliest.merge(id, deadlineAtRequest, Math::max);
                if (server == servers.leader) {
                    assertThat(servers.sessions())
                            .as("seed %d: renewed session", seed)
                            .contains(id);
                    latest.put(id, deadline());
                }
            }
        }

        private void runTask(Server server) {
            if (server != servers.leader || !server.isReadyLeader()) {
                server.runTask();
                return;
            }
            long start = servers.clock.nanos();
            long term = server.term();
            hasRunInTerm = true;
            servers.sessions().forEach(id -> latest.putIfAbsent(id, deadline()));
            if (server.runTask() && servers.leader.term() == term) {
                decided.clear();
                for (String id : servers.sessions()) {
                    assertThat(latest.getOrDefault(id, Long.MAX_VALUE))
                            .as("seed %d: deadline of a remaining session", seed)
                            .isGreaterThan(start);
                }
            }
        }

        private void checkCommit(Op<?> op) {
            Set<String> before = live;
            live = servers.sessions();
            if (op instanceof RestoreOp.Commit) {
                latest.clear();
                live.stream().filter(id -> !decided.contains(id)).forEach(id -> earliest.put(id, deadline()));
                return;
            }
            for (String id : before) {
                if (!live.contains(id)) {
                    expirations++;
                    assertThat(earliest.getOrDefault(id, 0L))
                            .as("seed %d: deadline of an expired session", seed)
                            .isLessThanOrEqualTo(servers.clock.nanos());
                }
            }
        }

        private long deadline() {
            return servers.clock.nanos() + GRACE.toNanos();
        }
    }
}
