package registry.server.faults;

import static org.awaitility.Awaitility.await;

import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.ByteBuffer;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Random;
import java.util.stream.Collectors;
import org.awaitility.core.ConditionTimeoutException;
import registry.server.fsm.Fsm;
import registry.server.state.StateCodec;

/**
 * One randomized test run, which injects faults into a cluster under load. Only gossip is simulated. {@link Registers},
 * {@link AppliedWrites} and {@link RaftInvariantChecker} check the invariants during the run. After the faults have
 * ended, the cluster must serve requests again, and the states of all servers must be byte-identical.
 */
final class FaultRun {
    private static final int KEYS = 4;
    private static final int CLIENTS_PER_KEY = 4;
    private static final Duration RECOVERY_TIMEOUT = Duration.ofSeconds(60);

    private FaultRun() {}

    /**
     * Starts a cluster and injects faults for the given duration. Returns a description of each invariant violation, or
     * an empty list if there were none.
     */
    static List<String> run(Path base, int servers, long seed, Duration duration) {
        System.out.println("seed " + seed + ", " + servers + " servers");
        Random random = new Random(seed);
        List<String> violations = new ArrayList<>();
        try (FaultCluster cluster = new FaultCluster(base, servers)) {
            cluster.start();
            var nemesis = new Nemesis(cluster, new Random(random.nextLong()));
            var registers = new Registers(cluster, KEYS, CLIENTS_PER_KEY, random);
            try {
                nemesis.injectFaultsFor(duration);
                nemesis.inject(Nemesis.Fault.POWER_CUT_OF_ALL);
                nemesis.healAll();
                cluster.awaitHealthy(RECOVERY_TIMEOUT);
                long before = registers.acknowledged();
                await().until(() -> registers.acknowledged() > before + 20);
            } catch (ConditionTimeoutException e) {
                violations.add("cluster did not recover after the faults ended: " + state(cluster));
            }
            registers.close();
            try {
                // Stop waiting if servers have applied different writes, because they can never converge.
                await().until(() -> !cluster.applied.violations().isEmpty() || statesMatch(cluster));
            } catch (ConditionTimeoutException e) {
                violations.add("servers did not converge to the same state: " + state(cluster));
            }
            violations.addAll(registers.verify());
            violations.addAll(cluster.invariants.violations());
            violations.addAll(cluster.applied.violations());
            for (ServerIncarnation incarnation : cluster.alive()) {
                if (incarnation.store.exitCode() != 0) {
                    violations.add("a server halted with exit code " + incarnation.store.exitCode());
                }
            }
            String summary = "acknowledged=%d reads=%d installed=%d faults=%s"
                    .formatted(
                            registers.acknowledged(),
                            registers.reads(),
                            cluster.installedSnapshots(),
                            nemesis.counts());
            System.out.println(summary);
            violations.stream().limit(20).forEach(System.out::println);
            return violations;
        }
    }

    /** Returns whether the serialized state of all running servers is identical. */
    private static boolean statesMatch(FaultCluster cluster) {
        return cluster.alive().stream().map(FaultRun::bytes).distinct().count() == 1;
    }

    private static ByteBuffer bytes(ServerIncarnation incarnation) {
        var out = new ByteArrayOutputStream();
        try {
            new StateCodec(Fsm.TABLES).write(incarnation.state.current(), out);
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
        return ByteBuffer.wrap(out.toByteArray());
    }

    private static String state(FaultCluster cluster) {
        return cluster.nodes.stream()
                .map(node -> {
                    ServerIncarnation incarnation = node.incarnation();
                    return node.name
                            + "="
                            + (incarnation == null
                                    ? "dead"
                                    : incarnation.consensus.stats() + " " + incarnation.consensus.peers());
                })
                .collect(Collectors.joining("\n  ", "\n  ", ""));
    }
}
