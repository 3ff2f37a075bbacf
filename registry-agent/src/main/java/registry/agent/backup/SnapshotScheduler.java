package registry.agent.backup;

import java.io.IOException;
import java.time.Duration;
import java.time.Instant;
import java.util.Objects;
import java.util.Optional;
import java.util.function.BiConsumer;
import java.util.function.BooleanSupplier;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import registry.agent.metrics.Metrics;
import registry.api.duration.GoDuration;
import registry.common.identity.MembershipView;
import registry.common.os.DurableFiles;
import registry.common.task.Clock;
import registry.common.task.Loop;

/**
 * A background task that saves a snapshot whenever the cluster's newest one is at least one interval old. Only the
 * process that is elected as the snapshot owner saves snapshots. A failed snapshot is retried after a minute, or after
 * the interval if that is shorter. With an upload command, only this process's own successes count.
 */
public final class SnapshotScheduler implements Metrics.Gauges, AutoCloseable {
    private static final Logger log = LoggerFactory.getLogger(SnapshotScheduler.class);

    /** The maximum delay before a failed snapshot is retried. */
    private static final Duration MAX_RETRY_DELAY = Duration.ofMinutes(1);

    private static final Duration POLL_INTERVAL = Duration.ofSeconds(5);

    private final SnapshotStore store;
    private final SnapshotStore.Source source;
    private final Supplier<Optional<String>> clusterId;
    private final Duration interval;
    private final Duration retryDelay;
    private final BooleanSupplier isOwner;
    private final BiConsumer<String, String> metadata;
    private final Clock clock;
    private final Loop loop;

    /** The ID of the cluster to which {@link #lastSuccess} applies. */
    private @Nullable String scheduledCluster;

    private volatile @Nullable Instant lastSuccess;
    private volatile @Nullable Instant lastFailure;
    private volatile int failures;

    /**
     * Creates a scheduler without starting it.
     *
     * @param clusterId returns the ID of this server's cluster, or empty while it has none. No snapshot is due until
     *     then.
     * @param isOwner returns whether this process is currently responsible for saving the snapshots. Normally, it
     *     returns true in only one process at a time.
     * @param metadata sets a key of the gossip metadata, from which the health summary learns the outcome. An empty
     *     value removes the key.
     */
    public SnapshotScheduler(
            SnapshotStore store,
            SnapshotStore.Source source,
            Supplier<Optional<String>> clusterId,
            Duration interval,
            BooleanSupplier isOwner,
            BiConsumer<String, String> metadata,
            Clock clock) {
        this.store = store;
        this.source = source;
        this.clusterId = clusterId;
        this.interval = interval;
        this.retryDelay = retryDelay(interval);
        this.isOwner = isOwner;
        this.metadata = metadata;
        this.clock = clock;
        this.loop = new Loop("snapshot-agent", clock, _ -> poll());
    }

    /** Returns the time from the start of a failed attempt to the next attempt. */
    public static Duration retryDelay(Duration interval) {
        return interval.compareTo(MAX_RETRY_DELAY) < 0 ? interval : MAX_RETRY_DELAY;
    }

    public void start() {
        loop.start();
    }

    private Duration poll() throws InterruptedException {
        if (isOwner.getAsBoolean()) {
            saveIfDue();
            metadata.accept(MembershipView.LAST_SNAPSHOT, Objects.toString(lastSuccess, ""));
        } else {
            metadata.accept(MembershipView.SNAPSHOTS_FAILING, "");
        }
        return interval.compareTo(POLL_INTERVAL) < 0 ? interval : POLL_INTERVAL;
    }

    /** The result of {@link #saveIfDue}. */
    sealed interface Outcome {
        record NotDue() implements Outcome {}

        record Saved() implements Outcome {}

        record Failed(String reason) implements Outcome {}
    }

    @SuppressWarnings("NonAtomicVolatileUpdate") // Only one thread saves snapshots.
    Outcome saveIfDue() throws InterruptedException {
        Instant now = clock.now();
        try {
            if (!checkDue(now)) {
                return new Outcome.NotDue();
            }
            SnapshotStore.Saved saved = store.save(source, now);
            lastSuccess = now;
            lastFailure = null;
            failures = 0;
            metadata.accept(MembershipView.SNAPSHOTS_FAILING, "");
            log.info("saved snapshot: id={} index={} bytes={}", saved.id(), saved.index(), saved.bytes());
            return new Outcome.Saved();
        } catch (IOException e) {
            if (Thread.interrupted()) {
                throw new InterruptedException();
            }
            lastFailure = now;
            failures++;
            String reason = DurableFiles.explain(e);
            metadata.accept(MembershipView.SNAPSHOTS_FAILING, warning(e));
            log.error("failed to save snapshot: retry_in={} error=\"{}\"", GoDuration.format(retryDelay), reason);
            return new Outcome.Failed(reason);
        }
    }

    /** Omits the command's output, which may contain secrets. */
    private static String warning(IOException error) {
        String cause = error instanceof SnapshotStore.CommandException
                ? "snapshot_agent.command failed"
                : DurableFiles.reason(error);
        return "scheduled snapshots are failing (%.100s); see the agent's log".formatted(cause);
    }

    private boolean checkDue(Instant now) throws IOException {
        String cluster = clusterId.get().orElse(null);
        if (cluster == null) {
            return false;
        }
        if (!cluster.equals(scheduledCluster)) {
            // The snapshots of a provisional cluster are no backups of the one that it yields to.
            scheduledCluster = cluster;
            lastSuccess = null;
        }
        Instant failure = lastFailure;
        if (failure != null) {
            return hasPassed(retryDelay, failure, now);
        }
        Instant last = lastSuccess;
        if (last != null && !hasPassed(interval, last, now)) {
            return false;
        }
        // A file does not show whether the command has uploaded it.
        Instant newest = store.hasCommand() ? null : store.newest(cluster, now).orElse(null);
        if (newest != null && (last == null || newest.isAfter(last))) {
            // The directory has a newer snapshot than this scheduler knows of. That snapshot was
            // saved before this process started, or by another process that shares the directory.
            last = newest;
            lastSuccess = newest;
        }
        return last == null || hasPassed(interval, last, now);
    }

    /**
     * Returns whether {@code time} has elapsed since {@code since}. Also returns true if the clock has been set back to
     * before {@code since}.
     */
    static boolean hasPassed(Duration time, Instant since, Instant now) {
        return now.isBefore(since) || !now.isBefore(since.plus(time));
    }

    /**
     * Reports the snapshot metrics if this process is responsible for saving snapshots. Other processes report nothing,
     * because their last success time would be misleadingly old.
     */
    @Override
    public void read(Sink sink) {
        if (!isOwner.getAsBoolean()) {
            return;
        }
        Instant last = lastSuccess;
        sink.put("snapshot_agent.last_success", last == null ? 0 : last.getEpochSecond());
        sink.put("snapshot_agent.failures", failures);
    }

    @Override
    public void close() {
        loop.close();
    }
}
