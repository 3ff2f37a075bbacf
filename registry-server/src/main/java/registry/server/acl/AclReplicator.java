package registry.server.acl;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import java.time.Duration;
import java.time.Instant;
import java.time.temporal.ChronoUnit;
import java.util.List;
import java.util.Map;
import java.util.concurrent.TimeUnit;
import java.util.function.BooleanSupplier;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import registry.api.AclReplication;
import registry.api.ApiException;
import registry.api.HealthSummary.Kind;
import registry.api.HealthSummary.Problem;
import registry.api.HealthSummary.State;
import registry.api.json.Json;
import registry.common.task.Clock;
import registry.common.task.Loop;
import registry.rpc.ApiResponse;
import registry.rpc.Credential;
import registry.rpc.ServerRequest;
import registry.server.rpc.Proposer;
import registry.server.rpc.TokenResolver;
import registry.server.state.StateStore;

/**
 * The component that replicates tokens, policies and roles from the primary datacenter, and forwards ACL writes to that
 * datacenter. Replication runs only while this server is the leader. Tokens are always resolved locally, so they keep
 * working while the primary datacenter is unreachable.
 *
 * <p>This class is thread-safe.
 */
public final class AclReplicator implements AutoCloseable {
    private static final Logger log = LoggerFactory.getLogger(AclReplicator.class);

    /**
     * The wait time of the blocking query to the primary datacenter. While no ACLs change, the reported replication lag
     * grows to about this value.
     */
    private static final Duration QUERY_WAIT_TIME = Duration.ofSeconds(15);

    private static final Duration RETRY_DELAY = Duration.ofSeconds(1);

    /** How long replication must fail before the health summary reports a problem. The delay hides brief outages. */
    private static final Duration FAILURE_REPORT_DELAY = Duration.ofMinutes(1);

    /** How long a write that was forwarded to the primary datacenter waits for its result to be replicated back. */
    private static final long REPLICATION_WAIT_TIMEOUT_NANOS = TimeUnit.SECONDS.toNanos(2);

    private final String datacenter;
    private final PrimaryDatacenter primary;
    private final StateStore store;
    private final Proposer proposer;
    private final BooleanSupplier isLeader;
    private final Clock clock;
    private final Loop loop;

    @GuardedBy("this")
    private long index;

    @GuardedBy("this")
    private Instant leaderSince;

    @GuardedBy("this")
    private Instant lastSuccess = AclReplication.NEVER;

    @GuardedBy("this")
    private Instant lastError = AclReplication.NEVER;

    @GuardedBy("this")
    private String error = "";

    @GuardedBy("this")
    private String lastLoggedError = "";

    @GuardedBy("this")
    private List<String> conflicts = List.of();

    /** The identity of the cluster that most recently responded as the primary datacenter. */
    @GuardedBy("this")
    private String observedCluster = "";

    @GuardedBy("this")
    private String acceptedCluster = "";

    /** A full comparison with the primary datacenter: the local ACL index, and the primary's digest. */
    private record Comparison(long localIndex, String primaryDigest) {}

    /** The last comparison, or null to force a new one. Confined to {@link #loop}. */
    private @Nullable Comparison lastComparison;

    public AclReplicator(
            String datacenter,
            PrimaryDatacenter primary,
            StateStore store,
            Proposer proposer,
            BooleanSupplier isLeader,
            Clock clock) {
        this.datacenter = datacenter;
        this.primary = primary;
        this.store = store;
        this.proposer = proposer;
        this.isLeader = isLeader;
        this.clock = clock;
        this.leaderSince = now();
        loop = new Loop("acl-replicator", clock, _ -> step());
        loop.start();
    }

    private Duration step() throws InterruptedException {
        if (!isLeader.getAsBoolean()) {
            forgetLastRound();
            lastComparison = null;
            return RETRY_DELAY;
        }
        try {
            replicateOnce();
            return Duration.ZERO;
        } catch (RuntimeException e) {
            if (Thread.interrupted()) {
                throw new InterruptedException();
            }
            if (e instanceof ApiException failure) {
                String prefix = failure.kind() == ApiException.Kind.FORBIDDEN
                        ? "the primary datacenter rejected the token in acl.tokens.replication: "
                        : "";
                recordFailure(prefix + failure.text());
                return RETRY_DELAY;
            }
            log.error("ACL replication failed unexpectedly", e);
            recordFailure(e.toString());
            return QUERY_WAIT_TIME;
        }
    }

    /**
     * Forgets the last round while this server is not the leader. Another server may replicate in the meantime, so the
     * old result would be wrong if this server is elected again.
     */
    private synchronized void forgetLastRound() {
        lastSuccess = AclReplication.NEVER;
        error = "";
        leaderSince = now();
    }

    /**
     * Runs one replication round, which fetches the primary's ACLs and applies the differences. If a full comparison is
     * due, the ACLs are fetched immediately. Otherwise, this method blocks until they change or the query times out.
     */
    void replicateOnce() throws InterruptedException {
        if (primary.secret().get().isEmpty()) {
            throw ApiException.rejected("acl.tokens.replication is not set");
        }
        // Compare all ACLs with the primary again if the local ACLs have changed since the last
        // comparison. The local change may have resolved a replication conflict.
        if (lastComparison != null
                && lastComparison.localIndex() != store.current().index(TokenResolver.SCOPE)) {
            lastComparison = null;
        }
        long knownIndex = lastComparison == null ? 0 : status().replicatedIndex();
        var params = Map.of("known", List.of(lastComparison == null ? "" : lastComparison.primaryDigest()));
        var token = new Credential.Token(primary.secret().get());
        ServerRequest request = ServerRequest.of(AclEndpoint.REPLICATION_SOURCE, token, "", params)
                .waiting(knownIndex, QUERY_WAIT_TIME);
        ApiResponse reply = primary.servers().call(request);
        AclReplicationPayload remote = Json.read(reply.body(), AclReplicationPayload.class);
        requireSameCluster(remote.cluster());
        List<String> conflicts = remote.complete() ? apply(remote) : status().conflicts();
        recordSuccess(reply.index(), conflicts);
    }

    private synchronized void requireSameCluster(String cluster) {
        observedCluster = cluster;
        if (!acceptedCluster.equals(cluster) && ReplicatedAclTable.isDifferentCluster(store.current(), cluster)) {
            throw ApiException.rejected(("replication is paused because primary datacenter %s was recreated "
                            + "without its ACLs. Restore a snapshot there. Alternatively, to replace "
                            + "the replicated ACLs with the primary datacenter's current ACLs, run: "
                            + "registry acl replication -accept -datacenter=%s")
                    .formatted(primary.name(), datacenter));
        }
    }

    /**
     * Proposes commands until the local replicas match the primary datacenter's objects. Returns a description of each
     * object that was skipped because of a conflict.
     */
    private List<String> apply(AclReplicationPayload remote) {
        while (true) {
            var local = store.current();
            var difference = new ReplicatedAclTable.Difference(local, remote);
            AclOp.Copy op = difference.nextCommand();
            if (op == null) {
                lastComparison = new Comparison(local.index(TokenResolver.SCOPE), remote.digest());
                return difference.conflicts();
            }
            proposer.propose(op);
        }
    }

    private synchronized void recordSuccess(long replicatedIndex, List<String> newConflicts) {
        if (!lastLoggedError.isEmpty() || lastSuccess.equals(AclReplication.NEVER)) {
            log.info("ACL replication is up to date: primary_datacenter={} index={}", primary.name(), replicatedIndex);
        }
        if (!newConflicts.equals(conflicts)) {
            newConflicts.forEach(each -> log.warn(
                    "skipped ACL object during replication: primary_datacenter={} reason=\"{}\"",
                    primary.name(),
                    each));
        }
        error = "";
        lastLoggedError = "";
        lastSuccess = now();
        conflicts = newConflicts;
        index = replicatedIndex;
        notifyAll();
    }

    private synchronized void recordFailure(String message) {
        // Log a failure only when the same error occurs twice in a row. A single failure is normal
        // at startup, before the primary has been discovered.
        if (message.equals(error) && !message.equals(lastLoggedError)) {
            lastLoggedError = message;
            log.warn("failed to replicate ACLs: primary_datacenter={} error=\"{}\"", primary.name(), message);
        }
        lastComparison = null;
        error = message;
        lastError = now();
    }

    /**
     * Returns the time of the last successful round. If no round has succeeded since this server became the leader,
     * returns the time at which it became the leader.
     */
    @GuardedBy("this")
    private Instant lagStart() {
        return lastSuccess.equals(AclReplication.NEVER) ? leaderSince : lastSuccess;
    }

    private Instant now() {
        return clock.now().truncatedTo(ChronoUnit.SECONDS);
    }

    /** Returns the state of replication. Only the leader has a last round to report. */
    synchronized AclReplication status() {
        boolean leads = isLeader.getAsBoolean();
        return new AclReplication(
                /* enabled= */ true,
                /* running= */ true,
                /* sourceDatacenter= */ primary.name(),
                /* replicationType= */ "tokens",
                /* replicatedIndex= */ index,
                /* replicatedRoleIndex= */ index,
                /* replicatedTokenIndex= */ index,
                /* lastSuccess= */ leads ? lastSuccess : AclReplication.NEVER,
                /* secondsAgo= */ leads ? lagStart().until(clock.now()).toSeconds() : 0,
                lastError,
                /* lastErrorMessage= */ leads ? error : "",
                conflicts);
    }

    /**
     * Returns a problem for the health summary if this server is the leader, the last round has failed, and the
     * replication lag is at least a minute. Otherwise returns an empty list.
     */
    public synchronized List<Problem> findings() {
        if (error.isEmpty()) {
            return List.of();
        }
        if (!isLeader.getAsBoolean()) {
            forgetLastRound();
            return List.of();
        }
        if (lagStart().isAfter(clock.now().minus(FAILURE_REPORT_DELAY))) {
            return List.of();
        }
        String title = "Failed to replicate ACLs from datacenter " + primary.name();
        return List.of(Problem.of(Kind.ACL_REPLICATION, State.DEGRADED, "", title, error)
                .withSince(lagStart()));
    }

    /**
     * Allows replication from the cluster that most recently responded as the primary datacenter, even if the existing
     * replicas came from another cluster.
     */
    synchronized void acceptPrimary() {
        acceptedCluster = observedCluster;
    }

    /**
     * Rejects an update unless the last replication round has succeeded. Clients read an object and send it back whole,
     * so an outdated replica would restore the permissions that the primary has since revoked.
     */
    synchronized void requireCurrentReplicas() {
        if (!error.isEmpty()) {
            throw ApiException.rejected(("cannot update ACLs through datacenter %s while ACL replication is failing. "
                            + "Make the change in primary datacenter %s. Replication error: %s")
                    .formatted(datacenter, primary.name(), error));
        }
        if (lastSuccess.equals(AclReplication.NEVER)) {
            // The request is retried until this new leader has finished its first round.
            throw ApiException.noLeader();
        }
    }

    /**
     * Forwards a write to the primary datacenter with the caller's token. If the response has a {@code ModifyIndex},
     * waits up to two seconds for the write to be replicated.
     *
     * @throws ApiException the primary's error, or {@code UNREACHABLE} if the primary is unreachable or has no leader
     */
    public ApiResponse forwardToPrimary(ServerRequest write) throws InterruptedException {
        try {
            ApiResponse written = primary.servers().call(write);
            awaitReplication(Json.tree(written.body()).path("ModifyIndex").asLong());
            return written;
        } catch (ApiException e) {
            throw switch (e.kind()) {
                case NO_LEADER, UNREACHABLE ->
                    new ApiException(
                            ApiException.Kind.UNREACHABLE,
                            "failed to forward ACL write to primary datacenter %s: %s"
                                    .formatted(primary.name(), e.text()),
                            e);
                default -> e;
            };
        }
    }

    private synchronized void awaitReplication(long targetIndex) {
        long deadlineNanos = clock.nanos() + REPLICATION_WAIT_TIMEOUT_NANOS;
        try {
            for (long remainingNanos = REPLICATION_WAIT_TIMEOUT_NANOS;
                    index < targetIndex && remainingNanos > 0;
                    remainingNanos = deadlineNanos - clock.nanos()) {
                TimeUnit.NANOSECONDS.timedWait(this, remainingNanos);
            }
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
    }

    @Override
    public void close() {
        loop.close();
    }
}
