package registry.server.health.summary;

import java.time.Instant;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.function.Supplier;
import registry.agent.notification.Inventory;
import registry.api.HaproxyReport;
import registry.api.HaproxyReports;
import registry.api.HealthChange;
import registry.api.HealthSummary;
import registry.api.HealthSummary.Problem;
import registry.api.HealthSummary.ServiceState;
import registry.common.acl.Authorizer;
import registry.common.identity.FailureTimeouts;
import registry.common.identity.MembershipView.Peer;
import registry.common.task.Clock;
import registry.server.catalog.CatalogTable;
import registry.server.fsm.Features;
import registry.server.fsm.Fsm;
import registry.server.kv.KvTable;
import registry.server.rpc.Proposer;
import registry.server.state.Op;
import registry.server.state.Schema;
import registry.server.state.State;
import registry.server.state.Tx;

/** The real catalog, history and health summary of three servers, without Raft and gossip. */
public final class SimulatedLeader implements Proposer, Inventory {
    private static final Schema SCHEMA = new Schema(Fsm.TABLES, Features.SUPPORTED_LEVEL);

    /** The nodes that gossip has marked as failed. The names of servers start with "server". */
    public final Set<String> failedNodes = new TreeSet<>();

    public boolean hasLeader = true;

    /** The problems that do not come from the state, such as those that members gossip. */
    Supplier<List<Problem>> otherProblems = List::of;

    Supplier<List<Peer>> members = List::of;

    private final Clock clock;
    private final StateRecorder recorder = new StateRecorder(this);
    private State state = State.empty().withFeatureLevel(Features.SUPPORTED_LEVEL);
    private List<Object> evaluatedInputs;
    private HealthSummary summary;

    public SimulatedLeader(Clock clock) {
        this.clock = clock;
    }

    @Override
    public <R> R propose(Op<R> op) {
        var tx = new Tx(state, state.index() + 1, clock.nanos() / 1_000_000, clock.now(), SCHEMA, _ -> {});
        R result = op.apply(tx);
        state = tx.after();
        return result;
    }

    /** Evaluates and records the cluster's health, but only every 10 seconds while nothing changes. */
    public HealthSummary summary() {
        Instant now = clock.now();
        List<Object> inputs = List.of(state.index(), hasLeader, Set.copyOf(failedNodes), now.getEpochSecond() / 10);
        if (inputs.equals(evaluatedInputs) && !recorder.hasPending()) {
            return summary;
        }
        evaluatedInputs = inputs;
        HealthEvaluator evaluator = evaluator("");
        summary = evaluator.evaluate(otherProblems.get(), rejections());
        if (hasLeader) {
            recorder.record(evaluator, now, clock.nanos());
        } else {
            recorder.reset();
        }
        return summary;
    }

    @Override
    public Optional<ServiceState> service(String name) {
        return evaluator(name).evaluate(List.of(), rejections()).serviceState(name);
    }

    @Override
    public boolean hasNode(String name) {
        return CatalogTable.node(state, name) != null;
    }

    @Override
    public List<HaproxyReport> reports(String node) {
        return KvTable.list(state, HaproxyReport.KV_PREFIX + node + "/").stream()
                .flatMap(pair -> HaproxyReports.of(List.of(pair), Long.MAX_VALUE).decoded().stream())
                .map(HaproxyReports.Entry::report)
                .toList();
    }

    /** Evaluates and records the cluster's health even if nothing has changed, and returns the state of a service. */
    ServiceState record(String service) {
        evaluatedInputs = null;
        summary();
        return service(service).orElseThrow();
    }

    Optional<HealthChange> recordedState(String service) {
        return Optional.ofNullable(evaluator("").history().state(service));
    }

    private RejectedRegistrations rejections() {
        return RejectedRegistrations.of(members.get(), state, Authorizer.ALLOW_ALL);
    }

    private HealthEvaluator evaluator(String service) {
        Instant now = clock.now();
        var unavailable = new TreeMap<String, Servers.Absent>();
        failedNodes.stream()
                .filter(name -> name.startsWith("server"))
                .forEach(name -> unavailable.put(name, new Servers.Absent(Servers.Absence.UNREACHABLE, Instant.EPOCH)));
        var servers = new Servers(hasLeader, 3, unavailable, new TreeSet<>());
        return new HealthEvaluator(
                state,
                new Observations(
                        now,
                        servers,
                        failedNodes,
                        _ -> now,
                        _ -> true,
                        FailureTimeouts.DEFAULT,
                        new FlapWindow().entries(now, 0)),
                service);
    }
}
