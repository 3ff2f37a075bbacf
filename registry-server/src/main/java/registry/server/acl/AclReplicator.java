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
 * Keeps copies of the tokens, policies and roles of the primary datacenter, on the leader, and
 * sends changes of them there. Tokens are decided by the copies alone.
 */
public final class AclReplicator implements AutoCloseable {
    private static final Logger log = LoggerFactory.getLogger(AclReplicator.class);

    /** How old the copy may look while nothing changes. */
    private static final Duration HEARTBEAT = Duration.ofSeconds(15);

    private static final Duration RETRY = Duration.ofSeconds(1);

    /** A line that is cut for a moment is no news. */
    private static final Duration SETTLED = Duration.ofMinutes(1);

    /** How long a write waits until its copy is here. */
    private static final long ARRIVAL_NANOS = TimeUnit.SECONDS.toNanos(2);

    private final PrimaryDatacenter primary;
    private final StateStore store;
    private final Proposer proposer;
    private final BooleanSupplier leads;
    private final Thread thread = Thread.ofVirtual().name("token-copier").unstarted(this::run);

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

    /** The cluster that answers for the primary now, and the one that may replace another. */
    @GuardedBy("this")
    private String offered = "";

    @GuardedBy("this")
    private String accepted = "";

    /** Our index of tokens when all of them were last compared. Used by {@link #thread}. */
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
                    failed((isRefused ? "acl.tokens.replication is refused: " : "") + e.text());
                    Thread.sleep(RETRY);
                } catch (RuntimeException e) {
                    log.error("tokens can't be copied", e);
                    failed(e.toString());
                    Thread.sleep(HEARTBEAT);
                }
            }
        } catch (InterruptedException closed) {
            // There is nothing more to do.
        }
    }

    private synchronized boolean checkLeading() {
        boolean leading = leads.getAsBoolean();
        leaderSince = leading ? leaderSince : now();
        return leading;
    }

    /** Waits for the next change, there or here, and makes up for it. */
    void copy() throws InterruptedException {
        if (primary.secret().get().isEmpty()) {
            throw ApiException.rejected("acl.tokens.replication is not set");
        }
        // What has changed here may be a conflict that is solved.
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
                    "datacenter %s was founded anew, restored or bootstrapped again, and may lack tokens: to take over what it has now, call registry acl replication -accept"
                            .formatted(primary.name()));
        }
    }

    /** Returns the conflicts. */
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
            log.info("tokens are copied: datacenter={} index={}", primary.name(), copied);
        }
        if (!left.equals(conflicts)) {
            left.forEach(each -> log.warn("not copied from {}: {}", primary.name(), each));
        }
        error = "";
        logged = "";
        lastSuccess = now();
        conflicts = left;
        index = copied;
        notifyAll();
    }

    private synchronized void failed(String why) {
        // The primary may be found a moment after the start.
        if (why.equals(error) && !why.equals(logged)) {
            logged = why;
            log.warn("tokens are not copied: datacenter={} error=\"{}\"", primary.name(), why);
        }
        compared = -1;
        error = why;
        lastError = now();
    }

    /** When the copy was last complete; when this server began to lead if it does not know. */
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

    /** What users should know: copies that are old. */
    public synchronized List<Finding> findings() {
        if (error.isEmpty() || !checkLeading() || since().isAfter(Instant.now().minus(SETTLED))) {
            return List.of();
        }
        String text =
                "Failed to replicate ACL tokens and policies from datacenter %s: %s"
                        .formatted(primary.name(), error);
        return List.of(Finding.of(State.DEGRADED, Subject.SERVERS, "", text, since()));
    }

    /** Takes over what the primary has now, whichever cluster it is. */
    synchronized void accept() {
        accepted = offered;
    }

    /**
     * Lets the primary do a write, with the rights of the caller there, and waits a little for the
     * copy.
     *
     * @throws ApiException as the primary refused; UNREACHABLE at once while it is away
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
                                "tokens, policies and roles are changed in datacenter %s: %s"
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
