package registry.it.histories;

import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.SplittableRandom;
import java.util.random.RandomGenerator;
import java.util.stream.Stream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import registry.it.histories.Operator.Step;
import registry.testsupport.RequiresPrograms;

/**
 * Runs random histories of the {@link Operator}, each on a new cluster, and then checks the {@link Promises}. Most
 * histories have one step, because a later election can repair what a step has damaged. See "Operator histories" in
 * docs/internals/testing.md for the system properties.
 */
@Tag("soak")
@RequiresPrograms("haproxy")
final class OperatorHistoriesIT {
    @Test
    void healthyClusterKeepsItsPromisesAfterRandomHistory() throws Exception {
        Histories.runAll(OperatorHistoriesIT::run);
    }

    private static void run(long seed) throws IOException {
        var random = new SplittableRandom(seed);
        List<Step> steps = chooseSteps(random);
        int servers = random.nextInt(100) < (steps.contains(Step.TRANSFER_WHILE_DOWN) ? 70 : 20) ? 5 : 3;
        int clients = List.of(0, 1, 1, 2).get(random.nextInt(4));
        boolean cleansUpDeadServers = random.nextInt(100) < 60;
        boolean killsLeaderFirst = random.nextInt(100) < 30;
        String history = "seed=%d servers=%d clients=%d steps=%s".formatted(seed, servers, clients, steps);
        Path logs = Path.of("target", "history-logs", Long.toString(seed));
        long startNanos = System.nanoTime();
        try (var cluster = new OperatedCluster(cleansUpDeadServers)) {
            try {
                var writes = new Writes(cluster);
                var operator = new Operator(cluster, writes, random);
                operator.formCluster(servers, clients);
                cluster.awaitHealthy();
                writes.during(() -> steps.forEach(step -> {
                    operator.perform(step);
                    cluster.awaitHealthy();
                }));
                check(cluster, new Promises(cluster, writes), operator.serversBySuspicion(), killsLeaderFirst);
                System.out.printf("history passed: %s seconds=%d%n", history, secondsSince(startNanos));
            } catch (RuntimeException | AssertionError e) {
                System.out.printf("history failed: %s seconds=%d error=%s%n", history, secondsSince(startNanos), e);
                throw new AssertionError(history + " logs=" + logs.toAbsolutePath(), e);
            } finally {
                cluster.saveLogs(logs);
            }
        }
    }

    /** Returns the steps in {@code registry.steps}, or one to three random steps. */
    private static List<Step> chooseSteps(RandomGenerator random) {
        List<Step> choices = Stream.concat(
                        Stream.of(Step.values()), Stream.of(Step.ADD_SERVER, Step.ADD_SERVER, Step.WIPE, Step.REPLACE))
                .toList();
        List<Step> steps = Stream.generate(() -> choices.get(random.nextInt(choices.size())))
                .limit(List.of(1, 1, 1, 1, 2, 2, 3).get(random.nextInt(7)))
                .toList();
        return Histories.steps(Step.class, steps);
    }

    /** Runs the checks that cause no election first. */
    private static void check(OperatedCluster cluster, Promises promises, List<Member> voters, boolean killsFirst) {
        promises.checkWrites();
        promises.checkGossip();
        promises.checkFollowersNoticeSilentLeader();
        if (killsFirst) {
            cluster.start(promises.checkFailover());
            cluster.awaitHealthy();
            promises.checkEachVoterWinsElection(voters);
            promises.checkWrites();
        } else {
            promises.checkEachVoterWinsElection(voters);
            promises.checkFailover();
        }
    }

    private static long secondsSince(long startNanos) {
        return Duration.ofNanos(System.nanoTime() - startNanos).toSeconds();
    }
}
