package registry.server.health.summary;

import java.time.DateTimeException;
import java.time.Duration;
import java.time.Instant;
import java.time.ZoneOffset;
import java.time.format.DateTimeFormatter;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Locale;
import java.util.stream.Stream;
import registry.api.HealthSummary.Advice;
import registry.api.HealthSummary.Kind;
import registry.api.HealthSummary.Problem;
import registry.api.HealthSummary.State;
import registry.api.HealthSummary.Symptom;
import registry.common.acl.Authorizer;
import registry.common.acl.Permission;
import registry.common.acl.Resource;
import registry.common.identity.MembershipView;
import registry.common.identity.MembershipView.Peer;

/**
 * The problems that agents report through gossip: expiring certificates and host warnings. They are listed in the
 * health summary.
 */
final class MemberFindings {
    /**
     * The maximum notice period for an expiring certificate. The notice period is a tenth of the certificate's
     * lifetime, capped at this value.
     */
    private static final Duration MAX_EXPIRY_NOTICE = Duration.ofDays(30);

    private static final DateTimeFormatter EXPIRY_FORMAT = DateTimeFormatter.ofPattern(
                    "'on' uuuu-MM-dd 'at' HH:mm 'UTC'", Locale.ROOT)
            .withZone(ZoneOffset.UTC);

    /** Unlike {@code registry reload}, it needs no server to verify a token. */
    private static final String RELOAD_COMMAND = "systemctl reload registry";

    private static final Advice RELOAD_MIGRATED_HOST =
            new Advice("On a host that was migrated from Consul", "systemctl reload consul");

    private MemberFindings() {}

    private record Expiry(String node, Instant warnAt, Instant expiresAt) {}

    /** Returns the problems of the members that the caller may read. */
    static List<Problem> of(List<Peer> members, Authorizer caller, Instant now) {
        List<Peer> present = present(members);
        List<Problem> problems = new ArrayList<>(certificates(present, caller, now));
        problems.addAll(warnings(present, caller));
        return problems;
    }

    /**
     * Returns the members whose reports count. Failed members are included, because a failure ends none of their
     * problems, and their last report may explain it.
     */
    static List<Peer> present(List<Peer> members) {
        return members.stream()
                .filter(each ->
                        each.state() == MembershipView.State.ALIVE || each.state() == MembershipView.State.FAILED)
                .toList();
    }

    private static List<Problem> certificates(List<Peer> members, Authorizer caller, Instant now) {
        List<Problem> problems = new ArrayList<>();
        for (String key : List.of(MembershipView.CERTIFICATE, MembershipView.CA_CERTIFICATE)) {
            List<Expiry> due = members.stream()
                    .filter(each -> caller.allows(Permission.read(Resource.NODE, each.name())))
                    .flatMap(each -> expiry(each, key))
                    .filter(each -> !each.warnAt().isAfter(now))
                    .sorted(Comparator.comparing(Expiry::expiresAt))
                    .toList();
            if (!due.isEmpty()) {
                problems.add(certificates(key.equals(MembershipView.CA_CERTIFICATE), due, now));
            }
        }
        return problems;
    }

    /**
     * Returns one problem for both expiring and expired certificates. An expiry adds a symptom, so that it is notified
     * as a worsening.
     *
     * @param due the certificates whose notice period has started, sorted by expiry
     */
    private static Problem certificates(boolean isCa, List<Expiry> due, Instant now) {
        List<Expiry> expired =
                due.stream().filter(each -> !each.expiresAt().isAfter(now)).toList();
        List<Expiry> expiring = due.subList(expired.size(), due.size());
        String title = (isCa ? "CA" : "TLS") + " certificates " + describe(expired.isEmpty() ? expiring : expired, now);
        String detail = expired.isEmpty() || expiring.isEmpty() ? "" : "those " + describe(expiring, now);
        List<Advice> advice = isCa
                ? List.of(
                        HealthMessages.systemdAdvice(
                                "Add a new CA certificate to ca_file or ca_path, and reload every agent with SIGHUP",
                                RELOAD_COMMAND),
                        RELOAD_MIGRATED_HOST,
                        new Advice(
                                "Then replace the agent certificates with ones signed by the new CA, and reload again",
                                ""))
                : List.of(
                        HealthMessages.systemdAdvice(
                                "Replace the certificate files, and reload the agent on each node with SIGHUP",
                                RELOAD_COMMAND),
                        RELOAD_MIGRATED_HOST);
        Problem problem = Problem.of(Kind.CERTIFICATE_EXPIRY, State.DEGRADED, "", title, detail)
                .withId("certificate_expiry:" + (isCa ? "ca" : "agent"))
                .withNodes(due.stream().map(Expiry::node).toList())
                .withAdvice(advice);
        if (expired.isEmpty()) {
            return problem.withSince(due.getFirst().warnAt());
        }
        List<Symptom> symptoms = new ArrayList<>(problem.symptoms());
        symptoms.add(Symptom.risk(problem.subject(), "", problem.id() + ":expired"));
        return problem.withSince(due.getFirst().expiresAt()).withSymptoms(symptoms);
    }

    private static String describe(List<Expiry> certificates, Instant now) {
        Instant first = certificates.getFirst().expiresAt();
        return "on %s %s"
                .formatted(
                        HealthMessages.joinNames(
                                certificates.stream().map(Expiry::node).toList()),
                        first.isAfter(now) ? "expire " + EXPIRY_FORMAT.format(first) : "have expired");
    }

    /**
     * Parses a certificate's validity period, which a member publishes in the form START/END. Returns an empty stream
     * if the period is missing or contains an invalid time.
     */
    private static Stream<Expiry> expiry(Peer member, String key) {
        String[] times = member.metadata().getOrDefault(key, "").split("/", 2);
        try {
            Instant expiresAt = Instant.parse(times[times.length - 1]);
            Duration tenthOfLifetime =
                    Duration.between(Instant.parse(times[0]), expiresAt).dividedBy(10);
            Duration notice = tenthOfLifetime.compareTo(MAX_EXPIRY_NOTICE) < 0 ? tenthOfLifetime : MAX_EXPIRY_NOTICE;
            return Stream.of(new Expiry(member.name(), expiresAt.minus(notice), expiresAt));
        } catch (DateTimeException notPublished) {
            return Stream.of();
        }
    }

    private static List<Problem> warnings(List<Peer> members, Authorizer caller) {
        return members.stream()
                .filter(each -> caller.allows(Permission.read(Resource.NODE, each.name())))
                .flatMap(each -> each.metadata().entrySet().stream()
                        .filter(entry -> entry.getKey().startsWith(MembershipView.WARNING))
                        .map(entry -> Problem.of(
                                        Kind.AGENT_WARNING,
                                        State.DEGRADED,
                                        each.name(),
                                        "The agent on " + each.name() + " reports a warning",
                                        entry.getValue())
                                .withId("agent_" + entry.getKey() + ":" + each.name())))
                .toList();
    }
}
