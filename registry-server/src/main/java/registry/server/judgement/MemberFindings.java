package registry.server.judgement;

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
import registry.api.Judgement.Finding;
import registry.api.Judgement.State;
import registry.api.Judgement.Subject;
import registry.server.acl.Authorizer;
import registry.server.acl.Resource;
import registry.server.acl.Right;
import registry.server.leader.Members;
import registry.server.leader.Members.Peer;

/**
 * Finds what agents tell of themselves by gossip: certificates that are about to expire, services
 * and nodes that they can't register, and warnings about their machines.
 */
final class MemberFindings {
    /** Certificates are due when a tenth of their life is left, but not earlier than that. */
    private static final Duration EARLIEST = Duration.ofDays(30);

    private MemberFindings() {}

    private record Expiry(String node, Instant due, Instant end) {}

    /**
     * @param caller only what it may read is named
     */
    static List<Finding> of(List<Peer> members, Authorizer caller, Instant now) {
        List<Peer> alive =
                members.stream().filter(each -> each.state() == Members.State.ALIVE).toList();
        List<Finding> found = new ArrayList<>(certificates(alive, caller, now));
        found.addAll(refusals(alive, caller));
        found.addAll(warnings(members, caller));
        return found;
    }

    private static List<Finding> certificates(List<Peer> alive, Authorizer caller, Instant now) {
        List<Finding> found = new ArrayList<>();
        for (String fact : List.of(Members.CERTIFICATE, Members.AUTHORITY)) {
            alive.stream()
                    .filter(each -> caller.allows(Right.read(Resource.NODE, each.name())))
                    .flatMap(each -> expiry(each, fact))
                    .filter(each -> !each.due().isAfter(now))
                    .sorted(Comparator.comparing(Expiry::end))
                    .collect(Collectors.partitioningBy(each -> each.end().isAfter(now)))
                    .forEach((valid, due) -> {
                        if (!due.isEmpty()) {
                            found.add(certificates(fact.equals(Members.AUTHORITY), valid, due));
                        }
                    });
        }
        return found;
    }

    private static Finding certificates(boolean authorities, boolean valid, List<Expiry> due) {
        Expiry first = due.getFirst();
        List<String> nodes = due.stream().map(Expiry::node).toList();
        String text = Wording.certificates(authorities, nodes, valid ? first.end() : null);
        Instant since = valid ? first.due() : first.end();
        return Finding.of(State.DEGRADED, Subject.SERVERS, "", text, since);
    }

    /** Nothing when the member says nothing of that kind. */
    private static Stream<Expiry> expiry(Peer member, String fact) {
        String[] times = member.facts().getOrDefault(fact, "").split("/", 2);
        try {
            Instant end = Instant.parse(times[times.length - 1]);
            Duration tenth = Duration.between(Instant.parse(times[0]), end).dividedBy(10);
            Duration before = tenth.compareTo(EARLIEST) < 0 ? tenth : EARLIEST;
            return Stream.of(new Expiry(member.name(), end.minus(before), end));
        } catch (DateTimeException notTold) {
            return Stream.of();
        }
    }

    private static List<Finding> refusals(List<Peer> alive, Authorizer caller) {
        List<Finding> found = new ArrayList<>();
        Map<List<String>, List<String>> refused = new LinkedHashMap<>();
        for (Peer member : alive) {
            member.facts()
                    .forEach((fact, why) -> {
                        String service = fact.replaceFirst("^" + Members.REFUSED, "");
                        Right needed =
                                service.isEmpty()
                                        ? Right.read(Resource.NODE, member.name())
                                        : Right.read(Resource.SERVICE, service);
                        if (fact.startsWith(Members.REFUSED) && caller.allows(needed)) {
                            refused.computeIfAbsent(List.of(service, why), _ -> new ArrayList<>())
                                    .add(member.name());
                        }
                    });
        }
        refused.forEach((what, nodes) -> {
            String text = Wording.refused(what.getFirst(), nodes, what.getLast());
            found.add(Finding.of(State.DEGRADED, Subject.SERVICE, "", text, null));
        });
        return found;
    }

    /** The last warning of a failed agent may be why it ended. */
    private static List<Finding> warnings(List<Peer> members, Authorizer caller) {
        return members.stream()
                .filter(each ->
                        each.state() == Members.State.ALIVE || each.state() == Members.State.FAILED)
                .filter(each -> caller.allows(Right.read(Resource.NODE, each.name())))
                .flatMap(each ->
                        each.facts().entrySet().stream()
                                .filter(fact -> fact.getKey().startsWith(Members.WARNING))
                                .map(fact -> each.name() + ": " + fact.getValue())
                                .map(text ->
                                        Finding.of(
                                                State.DEGRADED,
                                                Subject.NODE,
                                                each.name(),
                                                text,
                                                null)))
                .toList();
    }
}
