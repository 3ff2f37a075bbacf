package registry.server.faults;

import static java.util.concurrent.TimeUnit.SECONDS;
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
 * One randomized test run, which injects faults into a cluster under load and checks its
 * invariants.
 */
final class FaultRun {
    private static final int KEYS = 4;
    private static final int CLIENTS_PER_KEY = 4;
    private static final Duration MENDED = Duration.ofSeconds(60);

    private FaultRun() {}

    /** Runs the test and returns the invariant violations, or an empty list if it passes. */
    static List<String> run(Path base, int servers, long seed, Duration time) {
        System.out.println("seed " + seed + ", " + servers + " servers");
        Random random = new Random(seed);
        List<String> broken = new ArrayList<>();
        try (FaultCluster cluster = new FaultCluster(base, servers)) {
            cluster.start();
            var nemesis = new Nemesis(cluster, new Random(random.nextLong()));
            var registers = new Registers(cluster, KEYS, CLIENTS_PER_KEY, random);
            try {
                nemesis.rage(time);
                nemesis.strike(Nemesis.Fault.POWER_CUT_OF_ALL);
                nemesis.relent();
                cluster.awaitWhole(MENDED);
                long before = registers.acknowledged();
                await().atMost(10, SECONDS).until(() -> registers.acknowledged() > before + 20);
            } catch (ConditionTimeoutException e) {
                broken.add("cluster did not recover after the faults ended: " + state(cluster));
            }
            registers.close();
            try {
                // Stop waiting if servers have applied different writes, because they can never
                // converge.
                await().atMost(20, SECONDS)
                        .until(() -> !cluster.applied.broken().isEmpty() || agree(cluster));
            } catch (ConditionTimeoutException e) {
                broken.add("servers did not converge to the same state: " + state(cluster));
            }
            broken.addAll(registers.judge());
            broken.addAll(cluster.promises.broken());
            broken.addAll(cluster.applied.broken());
            for (ServerIncarnation life : cluster.alive()) {
                if (life.store.exitCode() != 0) {
                    broken.add("a server halted with exit code " + life.store.exitCode());
                }
            }
            String figures =
                    "acknowledged=%d reads=%d installed=%d faults=%s"
                            .formatted(
                                    registers.acknowledged(),
                                    registers.reads(),
                                    cluster.installed(),
                                    nemesis.done());
            System.out.println(figures);
            broken.stream().limit(20).forEach(System.out::println);
            return broken;
        }
    }

    /** Returns whether the serialized state of all running servers is identical. */
    private static boolean agree(FaultCluster cluster) {
        return cluster.alive().stream().map(FaultRun::bytes).distinct().count() == 1;
    }

    private static ByteBuffer bytes(ServerIncarnation life) {
        var out = new ByteArrayOutputStream();
        try {
            new StateCodec(Fsm.TABLES).write(life.state.current(), out);
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
        return ByteBuffer.wrap(out.toByteArray());
    }

    private static String state(FaultCluster cluster) {
        return cluster.nodes.stream()
                .map(node -> {
                    ServerIncarnation life = node.life();
                    return node.name
                            + "="
                            + (life == null
                                    ? "dead"
                                    : life.consensus.stats() + " " + life.consensus.peers());
                })
                .collect(Collectors.joining("\n  ", "\n  ", ""));
    }
}
