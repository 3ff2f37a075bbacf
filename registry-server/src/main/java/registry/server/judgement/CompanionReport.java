package registry.server.judgement;

import com.fasterxml.jackson.core.JsonProcessingException;
import com.fasterxml.jackson.databind.PropertyNamingStrategies;
import com.fasterxml.jackson.databind.json.JsonMapper;
import com.fasterxml.jackson.databind.node.ObjectNode;
import java.io.UncheckedIOException;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Collection;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import registry.api.HealthCheck;
import registry.api.Judgement.Finding;
import registry.api.Judgement.State;
import registry.api.Judgement.Subject;
import registry.api.KvPair;
import registry.api.json.Json;
import registry.server.judgement.Wording.Fault;
import registry.server.state.Keys;

/**
 * What a companion of HAProxy has reported last; docs/haproxy.md describes the members.
 *
 * @param runs whether the companion still holds the key of its report
 */
record CompanionReport(
        boolean runs,
        String node,
        @Nullable Instant reportedAt,
        boolean inSync,
        @Nullable String problem,
        @Nullable Instant problemSince,
        boolean serving,
        Map<String, Instant> expiringCertificates,
        List<Backend> services) {
    /** How long a companion that has ended is missed. */
    private static final Duration MISSED = Duration.ofDays(1);

    /** How long HAProxy may take to follow. */
    private static final Duration FOLLOWS = Duration.ofSeconds(10);

    /** When its agent starts, a companion reports again within that time. */
    private static final Duration RETURNS = Duration.ofSeconds(30);

    /** A companion reports at least so often. */
    private static final Duration REPEATS = Duration.ofMinutes(1);

    private static final JsonMapper MAPPER =
            Json.mapper()
                    .rebuild()
                    .propertyNamingStrategy(PropertyNamingStrategies.LOWER_CAMEL_CASE)
                    .build();

    record Backend(
            String service,
            String datacenter,
            String backup,
            int up,
            boolean stale,
            int failedPercent,
            List<String> failingServers,
            List<Difference> differences) {}

    record Difference(String server, String state, String reason) {}

    /** Nothing when somebody else wrote the pair. */
    static Stream<CompanionReport> of(KvPair pair) {
        try {
            byte[] value = pair.value() == null ? new byte[0] : pair.value();
            if (Json.tree(value) instanceof ObjectNode json && json.hasNonNull("node")) {
                json.put("runs", pair.session() != null);
                return Stream.of(MAPPER.treeToValue(json, CompanionReport.class));
            }
        } catch (UncheckedIOException | JsonProcessingException notAReport) {
            // Nothing is known of it.
        }
        return Stream.of();
    }

    /** The backends with instances of this datacenter. */
    Stream<Backend> own() {
        return services.stream().filter(each -> each.datacenter().isEmpty());
    }

    /**
     * What is known of an HAProxy whose companion does not report; empty when that is no fault.
     *
     * @param agent whether the agent of its node lives; null when it has left
     * @param cutOff whether the machine does not answer
     */
    Optional<Finding> silence(@Nullable HealthCheck agent, boolean cutOff, Instant now) {
        if (reportedAt == null || reportedAt.isBefore(now.minus(MISSED))) {
            return Optional.empty();
        }
        if (cutOff) {
            Instant since = agent == null ? reportedAt : agent.since();
            return found(State.DOWN, Fault.CUT_OFF, List.of(), since);
        }
        if (!serves()) {
            return foundProblem();
        }
        Instant restarted = agent == null ? reportedAt.plus(REPEATS) : agent.since();
        return restarted != null && restarted.isAfter(now.minus(RETURNS))
                ? Optional.empty()
                : found(State.DEGRADED, Fault.UNREPORTED, List.of(), reportedAt);
    }

    private boolean serves() {
        return problem == null || serving;
    }

    private Optional<Finding> foundProblem() {
        State state = serves() ? State.DEGRADED : State.DOWN;
        return found(state, Fault.PROBLEM, List.of(String.valueOf(problem)), problemSince);
    }

    private Optional<Finding> found(
            State state, Fault fault, Collection<String> about, @Nullable Instant since) {
        String text = Wording.haproxy(node, fault, about);
        return Optional.of(Finding.of(state, Subject.HAPROXY, node, text, since));
    }

    /**
     * What HAProxy does not do although the catalogue says so; empty when it does all.
     *
     * @param known what was found about each service, by its key
     */
    Optional<Finding> finding(Map<String, Finding> known, Instant now) {
        State lacks = State.DEGRADED;
        List<String> without = new ArrayList<>();
        List<String> differing = new ArrayList<>();
        for (Backend each : services) {
            boolean isOwn = each.datacenter().isEmpty();
            Finding service = isOwn ? known.get(Keys.fold(each.service())) : null;
            if (service != null && service.state() == State.DOWN || !each.backup().isEmpty()) {
                continue; // Whatever HAProxy does with it.
            }
            if (each.up() == 0 && !each.stale()) {
                without.add(Wording.missing(each, service != null || !isOwn));
                if (service != null || each.failedPercent() >= Judge.ALL_FAIL) {
                    lacks = State.DOWN;
                }
            } else if (each.stale() || !each.differences().isEmpty()) {
                differing.add(Wording.service(each));
            }
        }
        Map<String, Instant> expired = new LinkedHashMap<>(expiringCertificates);
        expired.values().removeIf(end -> !end.isBefore(now));
        if (!serves()) {
            return foundProblem();
        } else if (!expired.isEmpty()) {
            return found(State.DOWN, Fault.CERTIFICATE_EXPIRED, expired.keySet(), null);
        } else if (!without.isEmpty()) {
            return found(lacks, Fault.NO_INSTANCE, without, null);
        } else if (problem != null) {
            return foundProblem();
        } else if (!differing.isEmpty()) {
            return found(State.DEGRADED, Fault.DIFFERENT, differing, null);
        } else if (!expiringCertificates.isEmpty()) {
            return found(
                    State.DEGRADED, Fault.CERTIFICATE_EXPIRES, expiringCertificates.keySet(), null);
        }
        return inSync || reportedAt == null || !reportedAt.isBefore(now.minus(FOLLOWS))
                ? Optional.empty()
                : found(State.DEGRADED, Fault.BEHIND, List.of(), reportedAt);
    }
}
