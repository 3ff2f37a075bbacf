package registry.server.health.summary;

import java.util.List;
import java.util.Optional;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import registry.api.ApiException;
import registry.api.HealthSummary;
import registry.api.HealthSummary.Problem;
import registry.api.HealthSummary.Subject;
import registry.common.acl.Authorizer;
import registry.common.acl.Permission;
import registry.common.acl.Resource;
import registry.common.task.Clock;
import registry.rpc.ApiResponse;
import registry.rpc.ServerRequest;
import registry.server.raft.ReplicatedLog;
import registry.server.rpc.ReadPlan;
import registry.server.rpc.ServerRoute;
import registry.server.state.State;
import registry.server.state.StateStore;

/** Serves the health summary and the dismissal of its problems. */
public final class HealthSummaryEndpoint {
    /**
     * The internal route that returns the {@link HealthSummary}. The service in the {@code service} parameter is
     * included even if it is healthy.
     */
    public static final ServerRoute<HealthSummaryEndpoint> SUMMARY =
            ServerRoute.query("Health.Summary", HealthSummaryEndpoint::summary, "service");

    public static final List<ServerRoute<HealthSummaryEndpoint>> ROUTES =
            List.of(SUMMARY, ServerRoute.write("PUT", "/v1/health/dismiss/", HealthSummaryEndpoint::dismiss));

    private static final Logger log = LoggerFactory.getLogger(HealthSummaryEndpoint.class);

    private final StateStore store;
    private final ReplicatedLog consensus;
    private final HealthSummarizer summarizer;
    private final StateRecorder recorder;
    private final Clock clock;
    private final SummaryCache cache;

    HealthSummaryEndpoint(
            StateStore store,
            ReplicatedLog consensus,
            HealthSummarizer summarizer,
            StateRecorder recorder,
            Clock clock) {
        this.store = store;
        this.consensus = consensus;
        this.summarizer = summarizer;
        this.recorder = recorder;
        this.clock = clock;
        this.cache = new SummaryCache(clock);
    }

    /**
     * Plans the query that returns the health summary for {@code GET /v1/health/summary}. The summary covers only data
     * that the caller may read.
     */
    ReadPlan summary(ServerRequest request) {
        String service = request.first("service");
        return ReadPlan.now((state, caller) -> cachedSummary(state, caller, service));
    }

    private HealthSummary cachedSummary(State state, Authorizer caller, String service) {
        return cache.get(
                state.index(),
                caller,
                service,
                () -> summarizer.summarize(summarizer.evaluator(state, caller, service), caller));
    }

    /** Serves {@code PUT /v1/health/dismiss/ID}. */
    ApiResponse dismiss(State state, Authorizer caller, ServerRequest request) {
        caller.require(Permission.write(Resource.OPERATOR, ""));
        String id = request.name("problem ID");
        if (!consensus.isReadyLeader()) {
            throw ApiException.noLeader();
        }
        HealthEvaluator evaluator = summarizer.evaluator(store.current(), Authorizer.ALLOW_ALL, "");
        List<Problem> readable = summarizer.summarize(evaluator, caller).problems().stream()
                .flatMap(problem -> readablePart(problem, caller).stream())
                .toList();
        recorder.dismiss(id, evaluator, readable, clock.now());
        log.info("problem dismissed: id={}", id);
        return ApiResponse.json(request, true);
    }

    /**
     * Removes the services that the caller may not read from a problem. Returns empty if the caller may not read its
     * subject, so that the response does not reveal that the problem exists.
     */
    private static Optional<Problem> readablePart(Problem problem, Authorizer caller) {
        Resource subject = problem.subject() == Subject.SERVICE ? Resource.SERVICE : Resource.NODE;
        if (!problem.name().isEmpty() && !caller.allows(Permission.read(subject, problem.name()))) {
            return Optional.empty();
        }
        return Optional.of(problem.withServices(problem.services().stream()
                .filter(name -> caller.allows(Permission.read(Resource.SERVICE, name)))
                .toList()));
    }
}
