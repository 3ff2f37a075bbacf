package registry.server.health.summary;

import java.util.List;
import java.util.Optional;
import registry.api.HealthSummary.Advice;
import registry.api.HealthSummary.Kind;
import registry.api.HealthSummary.Problem;
import registry.api.HealthSummary.State;
import registry.api.HealthSummary.Subject;
import registry.api.HealthSummary.Symptom;
import registry.api.HealthSummary.Timing;
import registry.common.acl.Authorizer;
import registry.common.acl.Permission;
import registry.common.acl.Resource;
import registry.common.os.HeapMonitor;
import registry.server.feature.HeapAdmission.Pressure;
import registry.server.feature.HeapAdmission.Usage;

/** The problem of servers that are running out of heap. All of them share one problem. */
final class HeapProblem {
    private static final String ID = Kind.HEAP_USAGE.jsonValue();
    private static final Symptom RISK = Symptom.risk(Subject.SERVERS, "", ID);
    private static final Symptom OUTAGE = new Symptom(Subject.SERVERS, "", ID, true, Timing.CONTINUOUS);

    private HeapProblem() {}

    static Optional<Problem> of(Pressure pressure, Authorizer caller) {
        List<Usage> servers = pressure.servers();
        if (servers.isEmpty()) {
            return Optional.empty();
        }
        List<String> names = servers.stream()
                .map(Usage::node)
                .filter(node -> caller.allows(Permission.read(Resource.NODE, node)))
                .sorted()
                .toList();
        Usage worst = servers.getFirst();
        String usage = "%s uses %d%% of its heap"
                .formatted(
                        names.contains(worst.node())
                                ? "server " + worst.node()
                                : "a server whose name is hidden by ACLs",
                        100 * worst.usedBytes() / worst.maxBytes());
        String target = names.isEmpty() ? "that server" : HealthMessages.joinNames(names);
        String enlargeHeap = "On %s, %s. Then restart one server at a time".formatted(target, HeapMonitor.ADVICE);
        List<Advice> advice = List.of(
                new Advice(enlargeHeap, ""), new Advice("Or delete data. To list the keys", "registry kv get -keys"));
        Problem problem = pressure.rejectsNewKeys()
                ? Problem.of(Kind.HEAP_USAGE, State.DOWN, "", "New keys are rejected for lack of memory", usage)
                        .withSymptoms(List.of(OUTAGE, RISK))
                : Problem.of(
                                Kind.HEAP_USAGE,
                                State.DEGRADED,
                                "",
                                "A server is running out of memory",
                                usage + ", and new keys will be rejected above " + 100 * HeapMonitor.LOW_FRACTION + "%")
                        .withSymptoms(List.of(RISK));
        return Optional.of(problem.withAdvice(advice).withNodes(names));
    }
}
