package registry.agent.check;

import java.time.Duration;
import java.util.List;
import java.util.Objects;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Consumer;
import java.util.random.RandomGenerator;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import registry.api.HealthCheck;
import registry.common.tls.ClientTls;
import registry.common.tls.TlsFiles;
import registry.rpc.ServerClient;

/**
 * Runs checks at their intervals, each on a virtual thread of its own. A check's next run is an
 * interval after the end of its last one, so that it never overlaps itself.
 */
public final class CheckScheduler {
    private static final Logger log = LoggerFactory.getLogger(CheckScheduler.class);
    private static final Duration MIN_INTERVAL = Duration.ofSeconds(1);

    /**
     * First runs are spread over at least this, and over so much more as there are checks waiting
     * for theirs.
     */
    private static final Duration MIN_SPREAD = Duration.ofMillis(100);

    private static final Duration SPREAD_PER_CHECK = Duration.ofMillis(2);

    /** A check that is being done again and again, until it is stopped. */
    public interface Job {
        /** Nothing is reported afterwards, unless it is under way already. */
        void stop();

        /** Runs it before its time; false when it has no interval. */
        default boolean runNow() {
            return false;
        }
    }

    private final List<CheckKind> kinds;
    private final RandomGenerator random;
    private final int outputMaxSize;
    private final ClientTls verifying;
    private final ClientTls trusting;
    private final AtomicInteger waitingForFirstRun = new AtomicInteger();
    private final Set<Thread> threads = ConcurrentHashMap.newKeySet();

    /** Of a check that does not say itself {@code outputMaxSize} bytes of output are kept. */
    public CheckScheduler(
            List<CheckKind> kinds, RandomGenerator random, int outputMaxSize, TlsFiles tls) {
        this.kinds = kinds;
        this.random = random;
        this.outputMaxSize = outputMaxSize;
        var options = new ClientTls.Options("ca_file", "cert_file", "key_file", "tls_server_name");
        verifying = new ClientTls(tls, true, "", options);
        trusting = new ClientTls(tls, false, "", options);
    }

    public int outputMaxSize(CheckDefinition definition) {
        return definition.outputMaxSize() > 0 ? definition.outputMaxSize() : outputMaxSize;
    }

    /**
     * Starts a check that is run at an interval, or an alias of another node. The listener receives
     * each result that counts, on a virtual thread: {@code success_before_passing}, {@code
     * failures_before_warning} and {@code failures_before_critical} hold back the others.
     *
     * @param confined whether it does not reach link-local addresses
     * @param servers used by an alias check to read the checks of another node
     */
    public Job start(
            CheckDefinition definition,
            boolean confined,
            ServerClient servers,
            Consumer<CheckResult> listener) {
        Duration interval = definition.interval() == null ? MIN_INTERVAL : definition.interval();
        if (interval.compareTo(MIN_INTERVAL) < 0) {
            log.warn(
                    "check has interval below minimum: check={} minimum_interval=1s",
                    definition.id());
            interval = MIN_INTERVAL;
        }
        return new Periodic(definition, confined, servers, interval, listener).start();
    }

    /**
     * The first run is soon, because the state is unknown. When thousands of checks start together
     * they are spread, or all of them would be late: so many {@code others} wait for theirs.
     */
    Duration firstPause(int others, Duration interval) {
        long spread = SPREAD_PER_CHECK.multipliedBy(others).toNanos();
        return Duration.ofNanos(
                random.nextLong(Math.clamp(spread, MIN_SPREAD.toNanos(), interval.toNanos())));
    }

    /** Waits for running checks: stopped ones still kill the processes that they started. */
    public void awaitStopped(Duration limit) throws InterruptedException {
        long until = System.nanoTime() + limit.toNanos();
        for (Thread runner : threads) {
            Duration left = Duration.ofNanos(until - System.nanoTime());
            if (!left.isPositive() || !runner.join(left)) {
                return;
            }
        }
    }

    private Check.Context context(CheckDefinition definition, Check check, ServerClient servers) {
        Duration timeout = definition.timeout();
        return new Check.Context(
                definition,
                new CheckTls.Options(
                        definition.tlsSkipVerify() ? trusting : verifying,
                        definition.tlsServerName()),
                timeout == null || !timeout.isPositive() ? check.usualTimeout() : timeout,
                outputMaxSize(definition),
                servers);
    }

    private final class Periodic implements Job {
        private final CheckDefinition definition;
        private final CheckKind kind;
        private final Check check;
        private final Check.Context context;
        private final boolean confined;
        private final Duration interval;
        private final Consumer<CheckResult> listener;
        private final Thread thread;

        /** Has a permit when a run was asked for before its time. */
        private final Semaphore wanted = new Semaphore(0);

        private int successes;
        private int failures;
        private boolean unexpectedFailureLogged;

        Periodic(
                CheckDefinition definition,
                boolean confined,
                ServerClient servers,
                Duration interval,
                Consumer<CheckResult> listener) {
            this.definition = definition;
            kind = Objects.requireNonNull(CheckKind.of(definition, kinds));
            check = kind.checkFor(definition);
            context = context(definition, check, servers);
            this.confined = confined;
            this.interval = interval;
            this.listener = listener;
            Duration pause = firstPause(waitingForFirstRun.getAndIncrement(), interval);
            this.thread =
                    Thread.ofVirtual().name("check-" + definition.id()).unstarted(() -> run(pause));
        }

        Periodic start() {
            threads.add(thread);
            thread.start();
            return this;
        }

        private void run(Duration firstPause) {
            try {
                try {
                    pause(firstPause);
                } finally {
                    waitingForFirstRun.decrementAndGet();
                }
                while (true) {
                    runOnce();
                    pause(interval);
                }
            } catch (InterruptedException e) {
                // Stopped.
            } finally {
                threads.remove(thread);
            }
        }

        private void pause(Duration longest) throws InterruptedException {
            wanted.tryAcquire(longest.toNanos(), TimeUnit.NANOSECONDS);
            wanted.drainPermits();
        }

        private void runOnce() throws InterruptedException {
            CheckResult result = settled(runCheck());
            if (Thread.interrupted()) {
                throw new InterruptedException();
            }
            try {
                if (result != null) {
                    listener.accept(result);
                }
            } catch (RuntimeException e) {
                log.error("failed to apply check result: check={}", definition.id(), e);
            }
        }

        /**
         * Runs the check. An unexpected exception is a failure, so a stale status cannot persist.
         */
        private CheckResult runCheck() throws InterruptedException {
            try {
                return confined ? TcpDialer.confined(check, context) : check.run(context);
            } catch (RuntimeException | Error e) {
                if (!unexpectedFailureLogged) {
                    unexpectedFailureLogged = true;
                    log.error("check failed unexpectedly: check={}", definition.id(), e);
                }
                return CheckResult.critical("Check failed unexpectedly: " + e);
            }
        }

        /** What the result means after those before it; null: nothing yet. */
        private @Nullable CheckResult settled(CheckResult result) {
            boolean failed = result.status().equals(HealthCheck.CRITICAL);
            successes = failed ? 0 : successes + 1;
            failures = failed ? failures + 1 : 0;
            if (failed
                    ? failures >= definition.failuresBeforeCritical()
                    : successes >= definition.successBeforePassing()) {
                return result;
            }
            int warnsFrom = definition.failuresBeforeWarning();
            if (failed && warnsFrom > 0 && failures >= warnsFrom) {
                return CheckResult.warning(result.output());
            }
            log.debug(
                    "check result is held back: check={} status={} successes={} failures={}",
                    definition.id(),
                    result.status(),
                    successes,
                    failures);
            return null;
        }

        /** An alias hears of changes by itself, so that nothing can be run. */
        @Override
        public boolean runNow() {
            wanted.release();
            return kind.hasInterval();
        }

        @Override
        public void stop() {
            thread.interrupt();
        }
    }
}
