package registry.agent.check;

import static java.nio.charset.StandardCharsets.UTF_8;
import static java.util.concurrent.TimeUnit.SECONDS;
import static org.assertj.core.api.Assertions.assertThat;
import static registry.api.CheckStatus.CRITICAL;
import static registry.api.CheckStatus.PASSING;
import static registry.testsupport.Waits.WAKEUP_SECONDS;
import static registry.testsupport.Waits.awaitWakeUp;

import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.SplittableRandom;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.function.Consumer;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import registry.agent.local.FakeServers;
import registry.api.CheckStatus;
import registry.api.json.Json;
import registry.common.tls.TlsFiles;

class CheckSchedulerTest {
    private static final Duration MINUTE = Duration.ofMinutes(1);

    private final FakeServers servers = new FakeServers();
    private final CheckScheduler scheduler = scheduler(CheckKind.ALL);
    private final BlockingQueue<CheckResult> results = new LinkedBlockingQueue<>();
    private final List<CheckScheduler.Job> jobs = new ArrayList<>();

    @TempDir
    Path dir;

    @AfterEach
    void stopJobs() {
        jobs.forEach(CheckScheduler.Job::stop);
    }

    private CheckScheduler.Job start(CheckDefinition check, CheckStatus status, Consumer<CheckResult> listener) {
        jobs.add(scheduler.start(check, () -> status, false, servers, listener));
        return jobs.getLast();
    }

    @Test
    void runsCheckPromptlyAndRepeatedly() throws Exception {
        start(Checks.script("a", Duration.ofMillis(100), "echo hi"), CRITICAL, results::add);
        for (int run = 0; run < 3; run++) {
            assertThat(results.poll(WAKEUP_SECONDS, SECONDS)).isEqualTo(CheckResult.passing("hi\n"));
        }
    }

    @Test
    void runNowTriggersEarlyRun() throws Exception {
        CheckScheduler.Job job = start(Checks.script("a", MINUTE, "true"), CRITICAL, results::add);
        assertThat(results.poll(WAKEUP_SECONDS, SECONDS)).isNotNull();

        assertThat(job.runNow()).isTrue();
        assertThat(results.poll(WAKEUP_SECONDS, SECONDS)).isNotNull();
    }

    @Test
    void runNowDuringRunTriggersAnotherRun() {
        var job = new CompletableFuture<CheckScheduler.Job>();
        job.complete(start(Checks.script("a", MINUTE, "true"), CRITICAL, result -> {
            if (results.isEmpty()) {
                job.join().runNow();
            }
            results.add(result);
        }));

        awaitWakeUp().until(() -> results.size() == 2);
    }

    @Test
    void addsJitterToFirstRunsOfManyChecks() {
        var delays = new ArrayList<Duration>();
        for (int others = 0; others < 1000; others++) {
            delays.add(scheduler.initialDelay(others, MINUTE));
        }

        assertThat(delays.subList(0, 50)).allMatch(delay -> delay.compareTo(Duration.ofMillis(100)) < 0);
        assertThat(delays).allMatch(delay -> delay.compareTo(Duration.ofSeconds(2)) < 0);
        assertThat(delays)
                .filteredOn(delay -> delay.compareTo(Duration.ofMillis(500)) > 0)
                .hasSizeGreaterThan(250);
        assertThat(scheduler.initialDelay(1_000_000, MINUTE)).isLessThan(MINUTE);
    }

    @ParameterizedTest
    @ValueSource(ints = {5, 10, 3600})
    void spreadsPassingChecksOverTenSecondsOrTheirInterval(int intervalSeconds) {
        Duration interval = Duration.ofSeconds(intervalSeconds);
        Duration window = Duration.ofSeconds(Math.min(intervalSeconds, 10));
        var delays = new ArrayList<Duration>();
        for (int others = 0; others < 100; others++) {
            delays.add(scheduler.passingDelay(others, interval));
        }

        assertThat(delays.getFirst()).isLessThan(Duration.ofMillis(100));
        assertThat(delays).allMatch(delay -> delay.compareTo(window) < 0);
        assertThat(delays)
                .filteredOn(delay -> delay.compareTo(window.dividedBy(2)) > 0)
                .hasSizeGreaterThan(20);
    }

    @Test
    void reportsResultOnlyAfterThresholdIsReached() throws Exception {
        Path exit = Files.writeString(dir.resolve("exit"), "2");
        CheckScheduler.Job job = start(countingCheck(exit, 3, 0, 2), CRITICAL, results::add);
        awaitRuns(1);
        job.runNow();
        assertThat(results.poll(WAKEUP_SECONDS, SECONDS)).isEqualTo(CheckResult.critical("2\n"));

        Files.writeString(exit, "0");
        for (int runs = 3; runs <= 5; runs++) {
            job.runNow();
            awaitRuns(runs);
        }
        assertThat(results.poll(WAKEUP_SECONDS, SECONDS)).isEqualTo(CheckResult.passing("5\n"));
    }

    @Test
    void reportsWarningBeforeCriticalThreshold() throws Exception {
        Path exit = Files.writeString(dir.resolve("exit"), "2");
        CheckScheduler.Job job = start(countingCheck(exit, 0, 2, 3), PASSING, results::add);
        awaitRuns(1);
        job.runNow();
        assertThat(results.poll(WAKEUP_SECONDS, SECONDS)).isEqualTo(CheckResult.warning("2\n"));
        job.runNow();
        assertThat(results.poll(WAKEUP_SECONDS, SECONDS)).isEqualTo(CheckResult.critical("3\n"));
    }

    @Test
    void recheckIgnoresRunThatStartedEarlier() throws Exception {
        Path gate = dir.resolve("gate");
        // Only the first run passes, and it ends after the timestamp.
        String script = "echo run >>%1$s; until [ -e %2$s ]; do sleep 0.05; done; [ $(wc -l <%1$s) = 1 ]"
                .formatted(dir.resolve("runs"), gate);
        CheckScheduler.Job job = start(Checks.script("a", MINUTE, script), CRITICAL, results::add);
        awaitRuns(1);
        long since = scheduler.timestamp();
        Files.createFile(gate);
        assertThat(results.poll(WAKEUP_SECONDS, SECONDS)).isEqualTo(CheckResult.passing(""));

        awaitWakeUp().until(() -> {
            assertThat(job.recheck(since)).isFalse();
            return results.size() >= 2;
        });
    }

    @Test
    void recheckWaitsForSuccessThresholdAndEndsWithSuppressedFailure() throws Exception {
        Path exit = Files.writeString(dir.resolve("exit"), "0");
        long since = scheduler.timestamp();
        CheckScheduler.Job job = start(countingCheck(exit, 2, 0, 100), PASSING, results::add);
        awaitRuns(1);
        assertThat(job.recheck(since)).isFalse();
        job.runNow();
        awaitWakeUp().until(() -> job.recheck(since));

        Files.writeString(exit, "2");
        job.runNow();
        awaitWakeUp().until(() -> !job.recheck(since));
        assertThat(results).hasSize(1);
    }

    /** Returns a script check whose output is the number of times that it has run. */
    private CheckDefinition countingCheck(Path exit, int successes, int warnings, int failures) {
        String script = "echo run >>%1$s; wc -l <%1$s; exit $(cat %2$s)";
        return Checks.script(
                "a",
                MINUTE,
                script.formatted(dir.resolve("runs"), exit),
                check -> check.put("SuccessBeforePassing", successes)
                        .put("FailuresBeforeWarning", warnings)
                        .put("FailuresBeforeCritical", failures));
    }

    private void awaitRuns(int count) {
        Path runs = dir.resolve("runs");
        awaitWakeUp().until(() -> Files.exists(runs) && Files.readAllLines(runs).size() == count);
    }

    @Test
    void stoppedCheckReportsNothing() throws Exception {
        Path pid = dir.resolve("pid");
        CheckScheduler.Job job =
                start(Checks.script("a", MINUTE, "echo $$ >" + pid + "; sleep 600"), CRITICAL, results::add);
        awaitWakeUp().until(() -> Files.exists(pid) && Files.size(pid) > 1);

        job.stop();

        awaitWakeUp()
                .until(() -> ProcessHandle.of(
                                Long.parseLong(Files.readString(pid).strip()))
                        .isEmpty());
        assertThat(results).isEmpty();
    }

    /** A check type that exists only in this test. */
    record EchoCheck(String echo, boolean echoTwice) implements Check {
        @Override
        public CheckResult run(Context context) {
            return CheckResult.passing(echoTwice ? echo + echo : echo);
        }
    }

    @Test
    void runsCustomCheckType() throws Exception {
        CheckDefinition definition = Json.read("""
                        {"Name": "new", "Echo": "ho", "EchoTwice": true, "Interval": "10s"}
                        """.getBytes(UTF_8), CheckDefinition.class);

        jobs.add(scheduler(List.of(new CheckKind("echo", EchoCheck.class)))
                .start(definition, () -> CRITICAL, false, servers, results::add));

        assertThat(results.poll(WAKEUP_SECONDS, SECONDS)).isEqualTo(CheckResult.passing("hoho"));
    }

    record BrokenCheck(String broken) implements Check {
        @Override
        public CheckResult run(Context context) {
            if (broken.equals("error")) {
                throw new NoClassDefFoundError(broken);
            }
            throw new IllegalStateException(broken);
        }
    }

    @ParameterizedTest
    @ValueSource(strings = {"exception", "error"})
    void unexpectedExceptionMakesEveryRunCritical(String thrown) throws Exception {
        CheckDefinition definition =
                Checks.check("a", check -> check.put("Broken", thrown).put("Interval", "1m"));
        CheckScheduler.Job job = scheduler(List.of(new CheckKind("broken", BrokenCheck.class)))
                .start(definition, () -> CRITICAL, false, servers, results::add);

        for (int run = 0; run < 2; run++) {
            CheckResult result = results.poll(WAKEUP_SECONDS, SECONDS);
            assertThat(result.status()).isEqualTo(CRITICAL);
            assertThat(result.output()).startsWith("Check failed unexpectedly").endsWith(thrown);
            job.runNow();
        }
        job.stop();
    }

    private static CheckScheduler scheduler(List<CheckKind> kinds) {
        return new CheckScheduler(kinds, new SplittableRandom(3), 4096, TlsFiles.NONE);
    }
}
