package registry.server.judgement;

import java.time.Instant;
import java.time.ZoneOffset;
import java.time.format.DateTimeFormatter;
import java.util.ArrayList;
import java.util.Collection;
import java.util.Collections;
import java.util.EnumMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;
import registry.api.HealthCheck;
import registry.api.Judgement.Cause;
import registry.api.Judgement.Finding;
import registry.api.Judgement.State;
import registry.api.client.UrlQuery;
import registry.server.judgement.CompanionReport.Backend;
import registry.server.judgement.Judge.Absence;
import registry.server.judgement.Judge.Servers;
import registry.server.judgement.Judge.Trouble;

/** The sentences about the health of the cluster: page, command line and log show the same ones. */
final class Wording {
    private static final int MOST_NAMES = 4;
    private static final DateTimeFormatter TIME =
            DateTimeFormatter.ofPattern("'on' uuuu-MM-dd 'at' HH:mm 'UTC'", Locale.ROOT)
                    .withZone(ZoneOffset.UTC);

    /** What may be wrong with an HAProxy. */
    enum Fault {
        CUT_OFF("is cut off: its machine does not answer"),
        UNREPORTED(
                "no longer reports, and goes on with the instances it knows: see the log of registry-haproxy"),
        PROBLEM("has a problem: "),
        CERTIFICATE_EXPIRED("has an expired certificate: "),
        NO_INSTANCE("has no instance of "),
        DIFFERENT("differs from the catalogue: "),
        CERTIFICATE_EXPIRES("has a certificate that expires soon: "),
        BEHIND("does not follow the catalogue");

        private final String text;

        Fault(String text) {
            this.text = text;
        }
    }

    private Wording() {}

    /** As in {@code "a, b and c"}, or {@code "a, b, c, d and 7 more"}; empty for none. */
    private static String names(Collection<String> all) {
        List<String> parts = new ArrayList<>(all.stream().limit(MOST_NAMES).toList());
        if (all.size() > MOST_NAMES) {
            parts.add(all.size() - MOST_NAMES + " more");
        }
        String last = parts.isEmpty() ? "" : parts.removeLast();
        return parts.isEmpty() ? last : String.join(", ", parts) + " and " + last;
    }

    /** As in {@code "a and b are down"}. */
    private static String are(Collection<String> services, State state) {
        boolean one = services.size() == 1;
        return names(services)
                + switch (state) {
                    case FLAPPING -> one ? " flaps" : " flap";
                    case MAINTENANCE -> (one ? " is" : " are") + " partly in maintenance";
                    default -> (one ? " is " : " are ") + state.word();
                };
    }

    /**
     * What the worst problems have to say in one sentence.
     *
     * @param problems the worst first
     * @param complete whether the caller may see all
     */
    static String summary(List<Finding> problems, boolean complete, int services) {
        List<Finding> shown =
                problems.stream()
                        .filter(each -> !each.suppressed() && each.state() != State.HEALTHY)
                        .toList();
        if (shown.isEmpty()) {
            return !complete
                    ? "No problems in what your token can see"
                    : services == 0 ? "No service is registered yet" : "Cluster is healthy";
        }
        Finding worst = shown.getFirst();
        List<String> alike =
                shown.stream()
                        .filter(each -> each.state() == worst.state() && each.instances() > 0)
                        .map(Finding::name)
                        .toList();
        return worst.instances() == 0 ? worst.message() : are(alike, worst.state());
    }

    /**
     * @param instances what each one suffers from
     * @param backups what serves its requests in place of dead instances; else empty
     */
    static String service(
            String name, State state, List<Trouble> instances, Collection<String> backups) {
        int maintained = Collections.frequency(instances, Trouble.MAINTENANCE);
        int warning = Collections.frequency(instances, Trouble.WARNING);
        return are(List.of(name), state)
                + (backups.isEmpty() ? ": " : ": " + names(backups) + " serves its requests, ")
                + Collections.frequency(instances, Trouble.NONE)
                + " of "
                + instances.size()
                + (instances.size() == 1 ? " instance healthy" : " instances healthy")
                + (maintained == 0 ? "" : ", " + maintained + " in maintenance")
                + (warning == 0 ? "" : ", " + warning + (warning == 1 ? " warns" : " warn"));
    }

    /** Of a service whose requests fail through HAProxy although the checks may pass. */
    static String failing(String name, State state, Judge.Failing failing) {
        String share =
                failing.percent() == 100 ? "all" : "about " + failing.percent() + " % of the";
        String servers = failing.servers().isEmpty() ? "" : " (" + names(failing.servers()) + ")";
        return "%s: %s requests through HAProxy on %s fail%s"
                .formatted(are(List.of(name), state), share, failing.haproxy(), servers);
    }

    /**
     * @param check the worst one of the node
     * @param down services without a usable instance; {@code degraded} only have fewer
     */
    static String node(
            String name, Trouble trouble, Cause check, List<String> down, List<String> degraded) {
        String what =
                switch (trouble) {
                    case UNREACHABLE -> name + " is unreachable";
                    case MAINTENANCE -> name + " is in maintenance";
                    case FLAPPING, FLAPPING_CRITICAL ->
                            check.checkId().equals(HealthCheck.SERF_HEALTH)
                                    ? name + " comes and goes"
                                    : check.name() + " on " + name + " flaps";
                    default -> check.name() + " on " + name + " is " + check.status();
                };
        List<String> effects = new ArrayList<>();
        if (!down.isEmpty()) {
            effects.add(are(down, State.DOWN));
        }
        if (!degraded.isEmpty()) {
            String have = degraded.size() == 1 ? " has" : " have";
            String times = trouble == Trouble.FLAPPING ? " at times" : "";
            effects.add(names(degraded) + have + " fewer instances" + times);
        }
        return what + (effects.isEmpty() ? "" : ": " + String.join("; ", effects));
    }

    static String servers(Servers servers) {
        int count = servers.count();
        int present = count - servers.absent().size();
        int needed = count / 2 + 1;
        if (servers.leader()) {
            return absences(servers)
                    + (present > needed
                            ? ": %d of %d servers are left, %d may fail"
                                    .formatted(present, count, present - needed)
                            : ": if one more server fails, nothing can be changed");
        } else if (count == 0) {
            return "The servers have no leader yet: they wait for each other (bootstrap_expect)";
        } else if (present >= needed && !servers.closed().isEmpty()) {
            return "The servers have no leader that answers: no connection to %s, is the port open?"
                    .formatted(names(servers.closed()));
        } else if (present >= needed) {
            return "The servers have no leader, although %d of %d run: their logs say why"
                    .formatted(present, count);
        }
        long away =
                servers.absent().values().stream()
                        .filter(each -> each.how() == Absence.UNREACHABLE)
                        .count();
        String start = away == 0 ? "" : away == 1 ? ": start it" : ": start one of them";
        return "The servers have no leader: %d of %d %s, %d are needed. "
                        .formatted(present, count, present == 1 ? "answers" : "answer", needed)
                + absences(servers)
                + (away == 0 ? "" : start + ", or look at the network between");
    }

    /** What to do about a check that fails; empty when that is not known. */
    static String remediation(HealthCheck check) {
        String id = check.checkId();
        if (id.equals(HealthCheck.SERF_HEALTH)) {
            return "if the machine runs, journalctl -u registry there says why; gone for good? registry force-leave "
                    + quoted(check.node());
        }
        String on = "on " + check.node() + ": ";
        if (check.isMaintenance()) {
            String service = id.replaceFirst("^" + HealthCheck.SERVICE_MAINTENANCE_PREFIX, "");
            String of = id.equals(service) ? "" : " -service=" + quoted(service);
            return on + "registry maint -disable" + of;
        }
        String run = "http://127.0.0.1:8500" + UrlQuery.path("/v1/agent/check/run/", id);
        return check.interval().isEmpty()
                ? ""
                : on + "curl -X PUT " + quoted(run) + " runs the check now";
    }

    /** A word of a command line for a POSIX shell. */
    private static String quoted(String word) {
        return word.matches("[\\w@%+=:,./-]+") ? word : "'" + word.replace("'", "'\\''") + "'";
    }

    /** As in {@code "s1 and s2 are unreachable"}. */
    private static String absences(Servers servers) {
        Map<Absence, List<String>> names = new EnumMap<>(Absence.class);
        servers.absent()
                .forEach((name, absent) ->
                        names.computeIfAbsent(absent.how(), _ -> new ArrayList<>()).add(name));
        return names.entrySet().stream()
                .map(each ->
                        names(each.getValue())
                                + (each.getValue().size() == 1 ? " is " : " are ")
                                + switch (each.getKey()) {
                                    case UNREACHABLE -> "unreachable";
                                    case WITHOUT_DATA -> "running without data";
                                    case CLOSED ->
                                            "not reached by the leader at port 8300 (ports.server)";
                                    case OUT_OF_STEP ->
                                            "running, but out of step: see the log there";
                                })
                .collect(Collectors.joining("; "));
    }

    /**
     * @param about the services, the files or the problem
     */
    static String haproxy(String node, Fault fault, Collection<String> about) {
        return "HAProxy on " + node + " " + fault.text + names(about);
    }

    static String service(Backend backend) {
        String datacenter = backend.datacenter();
        return backend.service() + (datacenter.isEmpty() ? "" : " in " + datacenter);
    }

    /** The same with why it has no instance: {@code "web (n1/web is down: can't connect)"}. */
    static String missing(Backend backend, boolean isRegistered) {
        String why =
                !isRegistered
                        ? " (nobody has registered it)"
                        : backend.differences().stream()
                                .limit(1)
                                .filter(each -> !each.reason().isEmpty())
                                .map(each ->
                                        " (%s is %s: %s)"
                                                .formatted(
                                                        each.server(), each.state(), each.reason()))
                                .collect(Collectors.joining());
        return service(backend) + why;
    }

    /**
     * @param authorities whether they are those of certificate authorities
     * @param end when the first one expires; null when it has
     */
    static String certificates(boolean authorities, List<String> nodes, @Nullable Instant end) {
        String expire = end == null ? "have expired" : "expire " + TIME.format(end);
        return authorities
                ? "The certificate authorities of %s %s: add a new authority to each ca_file, then make new certificates"
                        .formatted(names(nodes), expire)
                : "The certificates of %s %s: write new ones in their place, and run \"registry reload\" there"
                        .formatted(names(nodes), expire);
    }

    /**
     * @param service empty for a node itself
     */
    static String refused(String service, List<String> nodes, String why) {
        String what = service.isEmpty() ? "" : service + " on ";
        return what + names(nodes) + " can't register: " + why;
    }
}
