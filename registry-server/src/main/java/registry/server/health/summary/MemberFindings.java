package registry.server.health.summary;

import java.time.DateTimeException;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import registry.api.HealthSummary.Finding;
import registry.api.HealthSummary.State;
import registry.api.HealthSummary.Subject;
import registry.rpc.acl.Authorizer;
import registry.rpc.acl.Permission;
import registry.rpc.acl.Resource;
import registry.rpc.membership.MembershipView;
import registry.rpc.membership.MembershipView.Peer;

/**
 * The problems that agents report through gossip: expiring certificates, failed registrations, and
 * host warnings. They are listed in the health summary.
 */
final class MemberFindings {
    /**
     * The maximum notice period for an expiring certificate. The notice period is a tenth of the
     * certificate's lifetime, capped at this value.
     */
    private static final Duration MAX_EXPIRY_NOTICE = Duration.ofDays(30);

    private MemberFindings() {}

    private record Expiry(String node, Instant warnAt, Instant expiresAt) {}

    /**
     * Returns the problems that members report through gossip. Omits the problems of nodes and
     * services that the caller may not read.
     */
    static List<Finding> of(List<Peer> members, Authorizer caller, Instant now) {
        List<Peer> alive =
                members.stream()
                        .filter(each -> each.state() == MembershipView.State.ALIVE)
                        .toList();
        List<Finding> problems = new ArrayList<>(certificates(alive, caller, now));
        problems.addAll(failedRegistrations(alive, caller));
        problems.addAll(warnings(members, caller));
        return problems;
    }

    private static List<Finding> certificates(List<Peer> alive, Authorizer caller, Instant now) {
        List<Finding> problems = new ArrayList<>();
        for (String key : List.of(MembershipView.CERTIFICATE, MembershipView.CA_CERTIFICATE)) {
            alive.stream()
                    .filter(each -> caller.allows(Permission.read(Resource.NODE, each.name())))
                    .flatMap(each -> expiry(each, key))
                    .filter(each -> !each.warnAt().isAfter(now))
                    .sorted(Comparator.comparing(Expiry::expiresAt))
                    .collect(Collectors.partitioningBy(each -> each.expiresAt().isAfter(now)))
                    .forEach((valid, expiring) -> {
                        if (!expiring.isEmpty()) {
                            problems.add(
                                    certificates(
                                            key.equals(MembershipView.CA_CERTIFICATE),
                                            valid,
                                            expiring));
                        }
                    });
        }
        return problems;
    }

    private static Finding certificates(boolean isCa, boolean valid, List<Expiry> expiring) {
        Expiry first = expiring.getFirst();
        List<String> nodes = expiring.stream().map(Expiry::node).toList();
        String message = HealthMessages.certificates(isCa, nodes, valid ? first.expiresAt() : null);
        Instant since = valid ? first.warnAt() : first.expiresAt();
        return Finding.of(State.DEGRADED, Subject.SERVERS, "", message, since);
    }

    /**
     * Parses a certificate's validity period, which a member publishes in the form START/END.
     * Returns an empty stream if the period is missing or contains an invalid time.
     */
    private static Stream<Expiry> expiry(Peer member, String key) {
        String[] times = member.metadata().getOrDefault(key, "").split("/", 2);
        try {
            Instant expiresAt = Instant.parse(times[times.length - 1]);
            Duration tenthOfLifetime =
                    Duration.between(Instant.parse(times[0]), expiresAt).dividedBy(10);
            Duration notice =
                    tenthOfLifetime.compareTo(MAX_EXPIRY_NOTICE) < 0
                            ? tenthOfLifetime
                            : MAX_EXPIRY_NOTICE;
            return Stream.of(new Expiry(member.name(), expiresAt.minus(notice), expiresAt));
        } catch (DateTimeException notPublished) {
            return Stream.of();
        }
    }

    private static List<Finding> failedRegistrations(List<Peer> alive, Authorizer caller) {
        List<Finding> problems = new ArrayList<>();
        Map<List<String>, List<String>> nodesByFailure = new LinkedHashMap<>();
        for (Peer member : alive) {
            member.metadata()
                    .forEach((key, reason) -> {
                        String service =
                                key.replaceFirst("^" + MembershipView.REJECTED_SERVICE_PREFIX, "");
                        Permission needed =
                                service.isEmpty()
                                        ? Permission.read(Resource.NODE, member.name())
                                        : Permission.read(Resource.SERVICE, service);
                        if (key.startsWith(MembershipView.REJECTED_SERVICE_PREFIX)
                                && caller.allows(needed)) {
                            nodesByFailure
                                    .computeIfAbsent(
                                            List.of(service, reason), _ -> new ArrayList<>())
                                    .add(member.name());
                        }
                    });
        }
        nodesByFailure.forEach((failure, nodes) -> {
            String message =
                    HealthMessages.registrationFailed(failure.getFirst(), nodes, failure.getLast());
            problems.add(Finding.of(State.DEGRADED, Subject.SERVICE, "", message, null));
        });
        return problems;
    }

    /**
     * Returns the warnings of live and failed members. Failed members are included because their
     * last warning may explain the failure.
     */
    private static List<Finding> warnings(List<Peer> members, Authorizer caller) {
        return members.stream()
                .filter(each ->
                        each.state() == MembershipView.State.ALIVE
                                || each.state() == MembershipView.State.FAILED)
                .filter(each -> caller.allows(Permission.read(Resource.NODE, each.name())))
                .flatMap(each ->
                        each.metadata().entrySet().stream()
                                .filter(entry -> entry.getKey().startsWith(MembershipView.WARNING))
                                .map(entry -> each.name() + ": " + entry.getValue())
                                .map(message ->
                                        Finding.of(
                                                State.DEGRADED,
                                                Subject.NODE,
                                                each.name(),
                                                message,
                                                null)))
                .toList();
    }
}
