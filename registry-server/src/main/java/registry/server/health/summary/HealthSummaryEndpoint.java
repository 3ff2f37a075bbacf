package registry.server.health.summary;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.SortedSet;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.LongSupplier;
import java.util.function.Predicate;
import java.util.function.Supplier;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import org.slf4j.event.Level;
import registry.api.ApiException;
import registry.api.HealthSummary;
import registry.api.HealthSummary.Problem;
import registry.api.HealthSummary.Subject;
import registry.common.task.Clock;
import registry.common.task.Loop;
import registry.common.util.LruMap;
import registry.rpc.ApiResponse;
import registry.rpc.ServerRequest;
import registry.rpc.acl.Authorizer;
import registry.rpc.acl.CompiledPolicy;
import registry.rpc.acl.Permission;
import registry.rpc.acl.Resource;
import registry.rpc.membership.MembershipView;
import registry.server.autopilot.AutopilotHealth.ServerHealth;
import registry.server.autopilot.AutopilotHealthMonitor;
import registry.server.catalog.CatalogTable;
import registry.server.health.summary.Servers.Absence;
import registry.server.health.summary.Servers.Absent;
import registry.server.leader.ClusterMembers;
import registry.server.raft.Consensus;
import registry.server.rpc.Proposer;
import registry.server.rpc.ReadPlan;
import registry.server.rpc.ServerRoute;
import registry.server.session.SessionRow;
import registry.server.session.SessionTable;
import registry.server.state.State;
import registry.server.state.StateStore;

/**
 * Serves the health summary and logs its changes.
 *
 * <p>A background task runs once a second on every server and records when each voter went missing
 * from gossip. On the leader, it also records when each problem first appeared, passes its
 * evaluation to the {@link StateRecorder}, and logs changes of the summary. While there is no
 * leader, it logs the reason once a minute.
 */
public final class HealthSummaryEndpoint implements AutoCloseable {

    /**
     * The internal route that returns the {@link HealthSummary}. The service in the {@code service}
     * parameter is included even if it is healthy.
     */
    public static final ServerRoute<HealthSummaryEndpoint> SUMMARY =
            ServerRoute.query("Health.Summary", HealthSummaryEndpoint::summary, "service");

    public static final List<ServerRoute<HealthSummaryEndpoint>> ROUTES =
            List.of(
                    SUMMARY,
                    ServerRoute.write(
                            "PUT", "/v1/health/dismiss/", HealthSummaryEndpoint::dismiss));

    private static final Logger log = LoggerFactory.getLogger(HealthSummaryEndpoint.class);
    private static final Duration POLL_INTERVAL = Duration.ofSeconds(1);

    /** The time without a leader before the first warning is logged. */
    private static final Duration NO_LEADER_LOG_DELAY = Duration.ofSeconds(5);

    private static final Duration NO_LEADER_LOG_INTERVAL = Duration.ofMinutes(1);

    /** The time for which a cached summary is reused while the state is unchanged. */
    private static final Duration CACHE_TTL = Duration.ofMillis(500);

    /**
     * How long a live server must be unhealthy before the summary reports it. This grace period
     * hides short delays, and gives gossip time to detect a server that has actually failed.
     */
    private static final Duration UNHEALTHY_GRACE_PERIOD = Duration.ofSeconds(12);

    private final StateStore store;
    private final Consensus consensus;
    private final MembershipView members;
    private final String selfId;
    private final AutopilotHealthMonitor autopilot;
    private final Supplier<List<Problem>> otherProblems;
    private final StateRecorder recorder;
    private final LongSupplier clusterTime;
    private final Clock clock;
    private final Loop loop;

    // Only the loop uses these fields.
    private String loggedMessage = "";
    private String previousMessage = "";
    private Instant lastNoLeaderLog;
    private long lastIndex = -1;
    private int unchangedPolls;

    /** The voters that gossip did not list as alive when it was last checked, by name. */
    private final AtomicReference<Map<String, Absent>> lastMissingVoters =
            new AtomicReference<>(Map.of());

    /**
     * The time at which this server first evaluated the cluster's health after becoming the leader,
     * or null if it is not the leader.
     */
    private volatile @Nullable Instant leaderSince;

    /**
     * The time at which each current problem first appeared, by {@link #key}. Used for problems
     * that have no start time of their own. The time is null if the problem already existed when
     * this server became the leader.
     */
    private volatile Map<String, @Nullable Instant> firstSeen = Map.of();

    /** Recent summaries, cached because many web UI clients poll concurrently. */
    @GuardedBy("itself")
    private final Map<Asked, Made> cache = new LruMap<>(16);

    private record Asked(CompiledPolicy rules, String service) {}

    private record Made(long index, Instant time, HealthSummary summary) {}

    /**
     * Creates the endpoint without starting its background task.
     *
     * @param selfId the node ID of this server
     * @param otherProblems supplies problems from other parts of the server, such as ACL
     *     replication
     * @param clusterTime supplies the leader's current {@link State#time}
     */
    public HealthSummaryEndpoint(
            StateStore store,
            Consensus consensus,
            MembershipView members,
            String selfId,
            AutopilotHealthMonitor autopilot,
            Supplier<List<Problem>> otherProblems,
            Proposer proposer,
            LongSupplier clusterTime,
            Clock clock) {
        this.recorder = new StateRecorder(proposer);
        this.clusterTime = clusterTime;
        this.selfId = selfId;
        this.otherProblems = otherProblems;
        this.store = store;
        this.consensus = consensus;
        this.members = members;
        this.autopilot = autopilot;
        this.clock = clock;
        this.lastNoLeaderLog = clock.now();
        this.loop = new Loop("health-summary", clock, _ -> monitor());
    }

    public void start() {
        clock.after(POLL_INTERVAL, loop::start);
    }

    /**
     * Plans the query that returns the health summary for {@code GET /v1/health/summary}. The
     * summary covers only data that the caller may read.
     */
    ReadPlan summary(ServerRequest request) {
        String service = request.first("service");
        return ReadPlan.now((state, caller) -> cachedSummary(state, caller, service));
    }

    private HealthSummary cachedSummary(State state, Authorizer caller, String service) {
        var cacheKey = new Asked(caller.rules(), service);
        Made last;
        synchronized (cache) {
            last = cache.get(cacheKey);
        }
        Instant now = clock.now();
        if (last == null
                || last.index() < state.index()
                || last.time().isBefore(now.minus(CACHE_TTL))) {
            // Compute the summary outside the lock, so that one client cannot block the others.
            last =
                    new Made(
                            state.index(),
                            now,
                            summarize(evaluator(state, caller, service), caller));
            synchronized (cache) {
                cache.put(cacheKey, last);
            }
        }
        return last.summary();
    }

    /** Serves {@code PUT /v1/health/dismiss/ID}. */
    ApiResponse dismiss(State state, Authorizer caller, ServerRequest request) {
        caller.require(Permission.write(Resource.OPERATOR, ""));
        String id = request.name("problem ID");
        if (!consensus.isReadyLeader()) {
            throw ApiException.noLeader();
        }
        HealthEvaluator evaluator = evaluator(store.current(), Authorizer.ALLOW_ALL, "");
        List<Problem> readable =
                summarize(evaluator, caller).problems().stream()
                        .flatMap(problem -> readablePart(problem, caller).stream())
                        .toList();
        recorder.dismiss(id, evaluator, readable, clock.now());
        log.info("problem dismissed: id={}", id);
        return ApiResponse.json(request, true);
    }

    /**
     * Removes the services that the caller may not read from a problem. Returns empty if the caller
     * may not read its subject, so that the response does not reveal that the problem exists.
     */
    private static Optional<Problem> readablePart(Problem problem, Authorizer caller) {
        Resource subject = problem.subject() == Subject.SERVICE ? Resource.SERVICE : Resource.NODE;
        if (!problem.name().isEmpty() && !caller.allows(Permission.read(subject, problem.name()))) {
            return Optional.empty();
        }
        return Optional.of(
                problem.withServices(
                        problem.services().stream()
                                .filter(name ->
                                        caller.allows(Permission.read(Resource.SERVICE, name)))
                                .toList()));
    }

    private HealthEvaluator evaluator(State state, Authorizer caller, String service) {
        Instant now = clock.now();
        Set<String> unreachableHosts =
                members.all().stream()
                        .filter(member -> member.state() == MembershipView.State.FAILED)
                        .filter(member ->
                                !member.metadata().containsKey(MembershipView.AGENT_STOPPED))
                        .map(MembershipView.Peer::name)
                        .collect(Collectors.toSet());
        // The entries that record dismissals belong to no node, so the caller needs node:read on
        // "".
        Predicate<String> mayReportAbsence =
                name ->
                        caller.allows(Permission.read(Resource.SERVICE, name))
                                && caller.allows(Permission.read(Resource.NODE, ""))
                                && CatalogTable.instancesOf(store.current(), name).isEmpty();
        var observed =
                new Observations(
                        now,
                        servers(),
                        unreachableHosts,
                        session -> lastRenewal(session, now),
                        mayReportAbsence);
        return new HealthEvaluator(state, observed, service);
    }

    /** Returns {@code now} unless this server has been the leader long enough to know better. */
    private Instant lastRenewal(String session, Instant now) {
        SessionRow row = store.current().get(SessionTable.SESSIONS, session);
        return row == null
                        || row.graceMillis() == 0
                        || leaderSince == null
                        || !consensus.isReadyLeader()
                ? now
                : now.minusMillis(clusterTime.getAsLong() - (row.deadline() - row.graceMillis()));
    }

    private HealthSummary summarize(HealthEvaluator evaluator, Authorizer caller) {
        Instant now = clock.now();
        List<MembershipView.Peer> all = members.all();
        List<Problem> problems = new ArrayList<>(otherProblems.get());
        var cluster = new ClusterMembers(consensus);
        problems.addAll(
                MemberFindings.of(
                        all.stream().filter(member -> !cluster.isForeign(member)).toList(),
                        caller,
                        now));
        problems.addAll(
                ClusterFindings.of(cluster.foreign(all), consensus.statuses(), caller, now));
        HealthSummary summary = evaluator.evaluate(problems);
        Map<String, @Nullable Instant> times = firstSeen;
        summary.problems()
                .replaceAll(
                        each -> each.since() == null ? each.withSince(times.get(key(each))) : each);
        return summary;
    }

    private static String key(Problem problem) {
        return problem.id() + " " + problem.state();
    }

    /**
     * Records the start time of new problems and forgets resolved ones.
     *
     * @param now the start time to record. It is null in a new leader's first evaluation, because
     *     the leader cannot know when the existing problems started.
     */
    private void updateFirstSeen(HealthSummary summary, @Nullable Instant now) {
        var times = new HashMap<String, @Nullable Instant>();
        for (Problem each : summary.problems()) {
            times.put(
                    key(each),
                    each.since() != null ? each.since() : firstSeen.getOrDefault(key(each), now));
        }
        firstSeen = times;
    }

    /**
     * Returns the status of the voters. The leader combines gossip with Autopilot's health data;
     * other servers have only gossip.
     */
    Servers servers() {
        // Find the missing voters now, because the background task's result can be a second old.
        // Operators who replace servers one at a time rely on the reported failure tolerance.
        Map<String, Absent> missingVoters = lastMissingVoters.updateAndGet(this::findMissingVoters);
        boolean isLeader = consensus.isReadyLeader();
        var unavailable = new TreeMap<String, Absent>(isLeader ? Map.of() : missingVoters);
        SortedSet<String> disconnected = disconnected(missingVoters.keySet());
        int voters = (int) consensus.peers().stream().filter(Consensus.Peer::voter).count();
        if (isLeader) {
            Instant graceCutoff = clock.now().minus(UNHEALTHY_GRACE_PERIOD);
            Instant first = leaderSince;
            boolean isEstablishedLeader = first != null && first.isBefore(graceCutoff);
            for (ServerHealth server : autopilot.health().servers()) {
                Instant since = Instant.parse(server.stableSince());
                String name = displayName(server.name(), server.address(), server.id());
                Absent failure = missingVoters.get(name);
                if (failure == null && isEstablishedLeader && since.isBefore(graceCutoff)) {
                    boolean isDisconnected = disconnected.contains(server.address());
                    failure =
                            new Absent(
                                    isDisconnected ? Absence.DISCONNECTED : Absence.UNHEALTHY,
                                    since);
                }
                if (failure != null && server.voter() && !server.healthy()) {
                    unavailable.put(name, failure);
                }
            }
        }
        boolean leaderReachable =
                !consensus.leaderId().isEmpty()
                        && !disconnected.contains(consensus.leaderAddress());
        return new Servers(isLeader || leaderReachable, voters, unavailable, disconnected);
    }

    /** Returns the addresses of the live voters to which this server has no connection. */
    private SortedSet<String> disconnected(Set<String> missingVoters) {
        Set<String> unreached = consensus.unreachableVoters();
        return consensus.peers().stream()
                .filter(peer -> !missingVoters.contains(displayName(peer)))
                .map(Consensus.Peer::address)
                .filter(unreached::contains)
                .collect(Collectors.toCollection(TreeSet::new));
    }

    private Duration monitor() {
        lastMissingVoters.updateAndGet(this::findMissingVoters);
        Instant now = clock.now();
        State state = store.current();
        unchangedPolls = state.index() == lastIndex ? unchangedPolls + 1 : 0;
        lastIndex = state.index();
        // Evaluate less often while the state is unchanged. New problems can then come only
        // from outside the state, for example from gossip or from the passage of time.
        if (consensus.isReadyLeader()
                && (unchangedPolls < 2 || unchangedPolls % 5 == 0 || recorder.hasPending())) {
            HealthEvaluator evaluator = evaluator(state, Authorizer.ALLOW_ALL, "");
            HealthSummary summary = summarize(evaluator, Authorizer.ALLOW_ALL);
            updateFirstSeen(summary, leaderSince == null ? null : now);
            leaderSince = leaderSince == null ? now : leaderSince;
            logChange(summary);
            try {
                recorder.record(evaluator, now, clock.nanos());
            } catch (ApiException e) {
                log.warn("failed to record service states: error=\"{}\"", e.getMessage());
            }
        }
        if (!consensus.isReadyLeader()) {
            leaderSince = null;
            firstSeen = Map.of();
            recorder.reset();
        }
        if (!consensus.leaderId().isEmpty()) {
            lastNoLeaderLog = now.minus(NO_LEADER_LOG_INTERVAL).plus(NO_LEADER_LOG_DELAY);
        } else if (now.isAfter(lastNoLeaderLog.plus(NO_LEADER_LOG_INTERVAL))) {
            lastNoLeaderLog = now;
            Problem problem = ServerProblems.availability(servers());
            String advice =
                    problem.advice().stream()
                            .map(step ->
                                    ". "
                                            + step.text()
                                            + (step.command().isEmpty()
                                                    ? ""
                                                    : ": " + step.command()))
                            .collect(Collectors.joining());
            log.warn("no leader elected: message=\"{}{}\"", problem.describe(), advice);
        }
        return POLL_INTERVAL;
    }

    /** Logs a change only if two consecutive evaluations agree, to omit transient problems. */
    private void logChange(HealthSummary summary) {
        String message =
                summary.problems().isEmpty()
                        ? summary.message()
                        : summary.problems().getFirst().describe();
        if (message.equals(previousMessage) && !message.equals(loggedMessage)) {
            loggedMessage = message;
            log.atLevel(summary.problems().isEmpty() ? Level.INFO : Level.WARN)
                    .log(
                            "cluster health changed: state={} message=\"{}\"",
                            summary.state().jsonValue(),
                            message);
        }
        previousMessage = message;
    }

    private Map<String, Absent> findMissingVoters(Map<String, Absent> previouslyMissing) {
        Map<String, String> alive =
                members.all().stream()
                        .filter(member -> member.state() == MembershipView.State.ALIVE)
                        .collect(
                                Collectors.toMap(
                                        MembershipView.Peer::id,
                                        MembershipView.Peer::name,
                                        (one, _) -> one));
        var current = new TreeMap<String, Absent>();
        for (Consensus.Peer peer : consensus.peers()) {
            // Gossip lists this server as alive only after its agent has finished starting.
            if (peer.voter() && !alive.containsKey(peer.id()) && !peer.id().equals(selfId)) {
                String name = displayName(peer);
                Absent previous = previouslyMissing.get(name);
                boolean nameIsAlive = alive.containsValue(name);
                Instant since =
                        previous == null
                                ? clock.now().minus(HealthEvaluator.MIN_FAILURE_DETECTION_DELAY)
                                : previous.since();
                current.put(
                        name,
                        new Absent(nameIsAlive ? Absence.DATA_LOST : Absence.UNREACHABLE, since));
            }
        }
        return current;
    }

    private static String displayName(Consensus.Peer peer) {
        return displayName(peer.node(), peer.address(), peer.id());
    }

    /**
     * Returns a voter's node name, or else its address, or else its ID. The name and the address
     * are empty if this server has had no contact with the voter since it started.
     */
    private static String displayName(String node, String address, String id) {
        if (!node.isEmpty()) {
            return node;
        }
        return address.isEmpty() ? id : address;
    }

    @Override
    public void close() {
        loop.close();
    }
}
