package registry.server.acl;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import java.time.Duration;
import java.time.Instant;
import java.time.temporal.ChronoUnit;
import java.util.List;
import java.util.Map;
import java.util.concurrent.TimeUnit;
import java.util.function.BooleanSupplier;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import registry.api.AclReplication;
import registry.api.ApiException;
import registry.api.HealthSummary.Finding;
import registry.api.HealthSummary.State;
import registry.api.HealthSummary.Subject;
import registry.api.json.Json;
import registry.rpc.ApiResponse;
import registry.rpc.ServerRequest;
import registry.server.rpc.Proposer;
import registry.server.rpc.TokenResolver;
import registry.server.state.StateStore;

/**
 * The replicator of tokens, policies and roles from the primary datacenter. It replicates only
 * while this server is the leader, and also forwards ACL writes to the primary. Tokens are always
 * resolved locally, so they keep working while the primary is unreachable.
 *
 * <p>This class is thread-safe.
 */
public final class AclReplicator implements AutoCloseable {
    private static final Logger log = LoggerFactory.getLogger(AclReplicator.class);

    /** The wait time of the blocking query, which bounds the reported lag while nothing changes. */
    private static final Duration HEARTBEAT = Duration.ofSeconds(15);

    private static final Duration RETRY = Duration.ofSeconds(1);

    /** How long replication must fail before it is reported, so that brief outages are ignored. */
    private static final Duration SETTLED = Duration.ofMinutes(1);

    /** How long a forwarded write waits for its result to be replicated back. */
    private static final long ARRIVAL_NANOS = TimeUnit.SECONDS.toNanos(2);

    private final PrimaryDatacenter primary;
    private final StateStore store;
    private final Proposer proposer;
    private final BooleanSupplier leads;
    private final Thread thread = Thread.ofVirtual().name("acl-replicator").unstarted(this::run);

    @GuardedBy("this")
    private long index;

    @GuardedBy("this")
    private Instant leaderSince = now();

    @GuardedBy("this")
    private Instant lastSuccess = AclReplication.NEVER;

    @GuardedBy("this")
    private Instant lastError = AclReplication.NEVER;

    @GuardedBy("this")
    private String error = "";

    @GuardedBy("this")
    private String logged = "";

    @GuardedBy("this")
    private List<String> conflicts = List.of();

    /** The identity of the cluster that most recently responded as the primary datacenter. */
    @GuardedBy("this")
    private String offered = "";

    @GuardedBy("this")
    private String accepted = "";

    /**
     * The local ACL index at the last full comparison, or -1 to force one. Confined to {@link
     * #thread}.
     */
    private long compared = -1;

    public AclReplicator(
            PrimaryDatacenter primary, StateStore store, Proposer proposer, BooleanSupplier leads) {
        this.primary = primary;
        this.store = store;
        this.proposer = proposer;
        this.leads = leads;
        thread.start();
    }

    private void run() {
        try {
            while (true) {
                if (!checkLeading()) {
                    compared = -1;
                    Thread.sleep(RETRY);
                    continue;
                }
                try {
                    copy();
                } catch (ApiException e) {
                    boolean isRefused = e.kind() == ApiException.Kind.FORBIDDEN;
                    failed(
                            (isRefused
                                            ? "the primary datacenter denied acl.tokens.replication: "
                                            : "")
                                    + e.text());
                    Thread.sleep(RETRY);
                } catch (RuntimeException e) {
                    log.error("ACL replication failed unexpectedly", e);
                    failed(e.toString());
                    Thread.sleep(HEARTBEAT);
                }
            }
        } catch (InterruptedException closed) {
            // close() interrupts this thread to stop it.
        }
    }

    private synchronized boolean checkLeading() {
        boolean leading = leads.getAsBoolean();
        leaderSince = leading ? leaderSince : now();
        return leading;
    }

    /**
     * Runs one replication round. Blocks until the primary's ACLs change or the query times out,
     * unless a full comparison is due, and then applies the differences.
     */
    void copy() throws InterruptedException {
        if (primary.secret().get().isEmpty()) {
            throw ApiException.rejected("acl.tokens.replication is not set");
        }
        // A local change may have resolved a conflict, so it forces a full comparison.
        boolean unchanged = compared == store.current().index(TokenResolver.SCOPE);
        long known = unchanged ? status().replicatedIndex() : 0;
        var params = Map.of("known", List.of(Long.toString(known)));
        ServerRequest wanted =
                ServerRequest.of(AclEndpoint.REPLICATION_SOURCE, "", params)
                        .withToken(primary.secret().get())
                        .waiting(known, HEARTBEAT);
        ApiResponse reply = primary.servers().call(wanted);
        AclReplicationPayload there = Json.read(reply.body(), AclReplicationPayload.class);
        requireSameCluster(there.cluster());
        List<String> conflicts = there.complete() ? apply(there) : status().conflicts();
        succeeded(reply.index(), conflicts);
    }

    private synchronized void requireSameCluster(String now) {
        offered = now;
        if (!accepted.equals(now) && ReplicatedAclTable.isStranger(store.current(), now)) {
            throw ApiException.rejected(
                    ("datacenter %s was recreated, restored or bootstrapped again, and may "
                                    + "be missing tokens. To replicate its current ACLs, run: registry acl "
                                    + "replication -accept")
                            .formatted(primary.name()));
        }
    }

    /** Proposes commands until no difference remains, and returns the conflicts. */
    private List<String> apply(AclReplicationPayload there) {
        while (true) {
            var here = store.current();
            var difference = new ReplicatedAclTable.Difference(here, there);
            AclOp.Copy op = difference.op();
            if (op == null) {
                compared = here.index(TokenResolver.SCOPE);
                return difference.conflicts();
            }
            proposer.propose(op);
        }
    }

    private synchronized void succeeded(long copied, List<String> left) {
        if (!logged.isEmpty() || lastSuccess.equals(AclReplication.NEVER)) {
            log.info(
                    "ACL replication is up to date: datacenter={} index={}",
                    primary.name(),
                    copied);
        }
        if (!left.equals(conflicts)) {
            left.forEach(each ->
                    log.warn(
                            "skipped ACL object during replication: datacenter={} reason=\"{}\"",
                            primary.name(),
                            each));
        }
        error = "";
        logged = "";
        lastSuccess = now();
        conflicts = left;
        index = copied;
        notifyAll();
    }

    private synchronized void failed(String why) {
        // Log an error only when it repeats, because the primary may not be discovered until
        // shortly after startup.
        if (why.equals(error) && !why.equals(logged)) {
            logged = why;
            log.warn("failed to replicate ACLs: datacenter={} error=\"{}\"", primary.name(), why);
        }
        compared = -1;
        error = why;
        lastError = now();
    }

    /**
     * Returns the time of the last successful round, or the time at which this server became the
     * leader if there was none.
     */
    @GuardedBy("this")
    private Instant since() {
        return lastSuccess.equals(AclReplication.NEVER) ? leaderSince : lastSuccess;
    }

    private static Instant now() {
        return Instant.now().truncatedTo(ChronoUnit.SECONDS);
    }

    synchronized AclReplication status() {
        checkLeading();
        return new AclReplication(
                true,
                true,
                primary.name(),
                "tokens",
                index,
                index,
                index,
                lastSuccess,
                since().until(Instant.now()).toSeconds(),
                lastError,
                error,
                conflicts);
    }

    /**
     * Returns a finding if this server is the leader and replication has been failing for at least
     * a minute, or else an empty list.
     */
    public synchronized List<Finding> findings() {
        if (error.isEmpty() || !checkLeading() || since().isAfter(Instant.now().minus(SETTLED))) {
            return List.of();
        }
        String text =
                "Failed to replicate ACL tokens and policies from datacenter %s: %s"
                        .formatted(primary.name(), error);
        return List.of(Finding.of(State.DEGRADED, Subject.SERVERS, "", text, since()));
    }

    /**
     * Accepts the cluster that most recently responded as the primary, even if the existing
     * replicas came from another cluster.
     */
    synchronized void accept() {
        accepted = offered;
    }

    /**
     * Forwards a write to the primary datacenter with the caller's token, and then waits up to two
     * seconds for the result to be replicated.
     *
     * @throws ApiException the primary's error, or {@code UNREACHABLE} if the primary is
     *     unreachable or has no leader
     */
    ApiResponse passOn(ServerRequest write) throws InterruptedException {
        try {
            ApiResponse written = primary.servers().call(write);
            awaitCopy(Json.tree(written.body()).path("ModifyIndex").asLong());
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

    private synchronized void awaitCopy(long wanted) {
        long until = System.nanoTime() + ARRIVAL_NANOS;
        try {
            for (long left = ARRIVAL_NANOS;
                    index < wanted && left > 0;
                    left = until - System.nanoTime()) {
                TimeUnit.NANOSECONDS.timedWait(this, left);
            }
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
    }

    @Override
    public void close() {
        thread.interrupt();
    }
}
