package registry.simulation;

import static org.assertj.core.api.Assertions.assertThat;

import java.time.Duration;
import java.util.List;
import java.util.Random;
import java.util.SplittableRandom;
import java.util.concurrent.TimeUnit;
import java.util.function.BooleanSupplier;
import java.util.function.IntConsumer;
import java.util.regex.Pattern;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.EnumSource;
import registry.agent.watch.SimulatedWatch;
import registry.simulation.Operations.RareFault;

/** Runs random {@link Operations} on a {@link Site}, while the {@link Oracle} checks the notifications. */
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

            int maxMessages = switch (fault) {
                case IDLE_SERVICE, OVERLAPPING_OUTAGES -> 4;
                case DATABASE_RESTART -> 3;
                default -> 2;
            };
            assertThat(messages).as("seed %d: %s", seed, site.oracle.log).isBetween(2, maxMessages);
        }
    }

    /** In the first row, five minutes have too few requests to show the rate. */
    @ParameterizedTest
    @CsvSource({"0.05, 0.3, 0", "0.05, 50, 1", "0.3, 0.1, 1", "0.3, 2, 1"})
    @Tag("verify")
    void steadyErrorRateSendsNoRepeatedMessages(double errorRate, double requestsPerSecond, int messages) {
        var site = new Site(Random.from(new SplittableRandom(SEED)));
        site.balancers.forEach(each -> each.backend("shop").requestsPerSecond = requestsPerSecond);
        site.clock.after(Duration.ofMinutes(5), () -> site.apps("shop").forEach(app -> app.errorRate = errorRate));

        new SimulatedWatch(site.leader, site.clock, site.oracle::receive)
                .runUntil(() -> site.now() > HALF_HOUR.toSeconds());

        assertThat(site.oracle.messages).as("%s", site.oracle.log).isEqualTo(messages);
    }

    /** Each row gives the events after a minute of errors, and the messages that follow DOWN. */
    @ParameterizedTest
    @CsvSource({
        "idle wait, CLOSED",
        "idle restart wait, CLOSED",
        "idle reboot wait, CLOSED",
        "idle stop wait, CLOSED DEGRADED",
        "idle wait busy, CLOSED DOWN",
        "wait restart wait, ''",
        "repair, RESOLVED",
        "repair idle wait, RESOLVED",
        "idle restart repair busy, RESOLVED",
        "idle crash repair wait, CLOSED",
        "idle crash repair busy, RESOLVED",
        "idle crash wait restart repair, RESOLVED"
    })
    void failedRequestsAreResolvedOnlyIfClientsAreServed(String events, String expected) {
        var site = new Site(Random.from(new SplittableRandom(SEED)));
        site.balancers.forEach(balancer -> balancer.backends.forEach(each -> each.requestsPerSecond = 0));
        // The other load balancer is a standby without requests.
        Balancer active = site.balancers.getFirst();
        Backend backend = active.backend("shop");
        List<App> apps = site.apps("shop");
        var watch = new SimulatedWatch(site.leader, site.clock, site.oracle::receive);
        IntConsumer run = seconds -> {
            int end = site.now() + seconds;
            watch.runUntil(() -> site.now() >= end);
        };
        backend.requestsPerSecond = 5;
        run.accept(30);
        apps.forEach(app -> app.errorRate = 1);
        run.accept(60);

        for (String event : events.split(" ")) {
            switch (event) {
                case "idle" -> backend.requestsPerSecond = 0;
                case "busy" -> backend.requestsPerSecond = 5;
                case "wait" -> run.accept(340);
                case "crash" -> apps.forEach(app -> app.isRunning = false);
                case "stop" -> active.isControllerRunning = false;
                case "restart", "reboot" -> {
                    active.isControllerRunning = false;
                    active.host.isOn = event.equals("restart");
                    run.accept(4);
                    active.isControllerRunning = true;
                    active.host.isOn = true;
                }
                default -> {
                    apps.forEach(app -> app.isRunning = true);
                    apps.forEach(app -> app.errorRate = 0);
                }
            }
            run.accept(6);
        }
        run.accept(60);

        String log = String.join("\n", site.oracle.log);
        assertThat(Pattern.compile("\\[(\\w+)]").matcher(log).results().map(each -> each.group(1)))
                .as(log)
                .containsExactly(("DOWN " + expected).split(" "));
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
                    Duration.ofSeconds(second), isFault ? operations::startFault : operations::startRoutineWork);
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
