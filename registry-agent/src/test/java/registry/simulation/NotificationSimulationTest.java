package registry.simulation;

import static org.assertj.core.api.Assertions.assertThat;

import java.time.Duration;
import java.util.List;
import java.util.Random;
import java.util.SplittableRandom;
import java.util.concurrent.TimeUnit;
import java.util.function.BooleanSupplier;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;
import registry.agent.watch.SimulatedWatch;
import registry.simulation.Operations.RareFault;

/**
 * Runs random {@link Operations} on a {@link Site}, while the {@link Oracle} checks the
 * notifications.
 */
class NotificationSimulationTest {
    private static final Duration HALF_HOUR = Duration.ofMinutes(30);
    private static final long SEED = Long.getLong("registry.seed", 1);

    @Test
    @Tag("verify")
    void routineWorkSendsNothing() {
        assertThat(simulate(3, HALF_HOUR, false)).isZero();
    }

    @Test
    void notifiesCorrectlyInSampleOfRuns() {
        assertThat(simulate(2, HALF_HOUR, true)).isPositive();
    }

    @Test
    @Tag("verify")
    void notifiesOfExactlyTheOutagesAndLastingRisks() {
        assertThat(simulate(10, HALF_HOUR, true)).isPositive();
    }

    @ParameterizedTest
    @EnumSource
    @Tag("verify")
    void notifiesOfRareFault(RareFault fault) {
        for (long seed = SEED; seed < SEED + 4; seed++) {
            Random random = Random.from(new SplittableRandom(seed));
            var site = new Site(random);
            var operations = new Operations(site, random);
            site.clock.after(Duration.ofSeconds(30), () -> operations.startFault(fault));

            int messages = runUntilIdle(site, operations, Duration.ofMinutes(1));

            int maxMessages =
                    switch (fault) {
                        case IDLE_SERVICE, OVERLAPPING_OUTAGES -> 4;
                        case DATABASE_RESTART -> 3;
                        default -> 2;
                    };
            assertThat(messages).as("seed %d: %s", seed, site.oracle.log).isBetween(2, maxMessages);
        }
    }

    /** The summary omits the backends of a drained host, and then shows their past failures. */
    @Test
    void doesNotRepeatPastFailuresAfterReboot() {
        Random random = Random.from(new SplittableRandom(SEED));
        var site = new Site(random);
        Balancer rebooted = site.balancers.getLast();
        Backend replica = rebooted.backend("replica");
        for (Balancer balancer : site.balancers) {
            balancer.backend("primary").requestsPerSecond = 5;
            balancer.backend("replica").requestsPerSecond = balancer == rebooted ? 5 : 0;
        }
        List<App> apps = site.apps("db");
        site.clock.after(Duration.ofSeconds(30), () -> apps.forEach(app -> app.errorRate = 1));
        site.clock.after(Duration.ofSeconds(90), () -> replica.requestsPerSecond = 0.2);
        site.clock.after(Duration.ofSeconds(90), () -> rebooted.host.isInMaintenance = true);
        site.clock.after(Duration.ofSeconds(95), () -> rebooted.host.isOn = false);
        site.clock.after(Duration.ofSeconds(180), () -> rebooted.host.isOn = true);
        site.clock.after(Duration.ofSeconds(200), () -> rebooted.host.isInMaintenance = false);
        site.clock.after(Duration.ofSeconds(240), () -> apps.forEach(app -> app.errorRate = 0));
        site.clock.after(Duration.ofSeconds(240), () -> replica.requestsPerSecond = 5);

        runUntilIdle(site, new Operations(site, random), Duration.ofMinutes(5));

        assertThat(site.oracle.log).filteredOn(line -> line.contains("[DOWN] db")).hasSize(1);
    }

    @Test
    @Tag("soak")
    @Timeout(value = 1, unit = TimeUnit.HOURS)
    void notifiesCorrectlyInManyAndLongRuns() {
        assertThat(simulate(1000, HALF_HOUR, true)).isPositive();
        assertThat(simulate(3, Duration.ofDays(2), true)).isPositive();
        assertThat(simulate(1, Duration.ofDays(2), false)).isZero();
    }

    private static int simulate(int runs, Duration duration, boolean hasFaults) {
        int messages = 0;
        for (long seed = SEED; seed < SEED + runs; seed++) {
            try {
                messages += run(seed, duration, hasFaults);
            } catch (AssertionError e) {
                throw new AssertionError("seed " + seed + ": " + e.getMessage(), e);
            }
        }
        return messages;
    }

    /** Returns the number of changes that were delivered. */
    static int run(long seed, Duration duration, boolean hasFaults) {
        Random random = Random.from(new SplittableRandom(seed));
        var site = new Site(random);
        var operations = new Operations(site, random);
        for (int second = 30; second < duration.toSeconds(); second += random.nextInt(1, 150)) {
            boolean isFault = hasFaults && random.nextInt(3) == 0;
            site.clock.after(
                    Duration.ofSeconds(second),
                    isFault ? operations::startFault : operations::startRoutineWork);
        }
        return runUntilIdle(site, operations, duration);
    }

    private static int runUntilIdle(Site site, Operations operations, Duration duration) {
        var watch = new SimulatedWatch(site.leader, site.clock, site.oracle::receive);
        BooleanSupplier isOver = () -> site.now() > duration.toSeconds() && operations.isIdle();
        while (!isOver.getAsBoolean()) {
            watch.runUntil(() -> site.isWatchRestarting || isOver.getAsBoolean());
            site.isWatchRestarting = false;
            site.oracle.watchRestarted();
        }
        // All faults are over. With enough successful requests, every incident must end.
        for (Balancer balancer : site.balancers) {
            balancer.backends.stream()
                    .filter(backend -> backend.requestsPerSecond > 0)
                    .forEach(backend -> backend.requestsPerSecond = 50);
        }
        int end = site.now() + 70;
        watch.runUntil(() -> site.now() > end);
        site.oracle.checkAllEnded();
        return site.oracle.messages;
    }
}
