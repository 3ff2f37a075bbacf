package registry.server.health.summary;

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
import registry.api.HealthSummary.Cause;
import registry.api.HealthSummary.Finding;
import registry.api.HealthSummary.State;
import registry.common.client.UrlQuery;
import registry.server.health.summary.Servers.Absence;

/** The messages of the health summary, which the web UI, the CLI and the log all show. */
final class HealthMessages {
    private static final int MAX_NAMES = 4;
    private static final String SHOW_AGENT_LOG = "journalctl -u registry";
    private static final String CHECK_HAPROXY_LOG =
            "Check the log on that node: journalctl -u registry-haproxy";
    private static final DateTimeFormatter EXPIRY_FORMAT =
            DateTimeFormatter.ofPattern("'on' uuuu-MM-dd 'at' HH:mm 'UTC'", Locale.ROOT)
                    .withZone(ZoneOffset.UTC);

    /**
     * A type of HAProxy problem. Each constant holds the part of the message that follows "HAProxy
     * on NODE".
     */
    enum Fault {
        HOST_UNREACHABLE("is unreachable: its host does not respond"),
        NOT_REPORTING(
                "may be out of date: registry-haproxy has stopped reporting. " + CHECK_HAPROXY_LOG),
        REPORTED_PROBLEM("has a problem: "),
        CERTIFICATE_EXPIRED("has an expired certificate: "),
        NO_INSTANCE("has no available instance of "),
        BACKENDS_DIFFER("has backends that differ from the catalog: "),
        CERTIFICATE_EXPIRING("has a certificate that expires soon: "),
        OUT_OF_SYNC("is out of sync: recent changes have not been applied. " + CHECK_HAPROXY_LOG);

        private final String text;

        Fault(String text) {
            this.text = text;
        }
    }

    private HealthMessages() {}

    /** Returns a list such as "a, b and c" or "a, b, c, d and 7 more", or "" for no names. */
    private static String joinNames(Collection<String> names) {
        List<String> parts = new ArrayList<>(names.stream().limit(MAX_NAMES).toList());
        if (names.size() > MAX_NAMES) {
            parts.add(names.size() - MAX_NAMES + " more");
        }
        String last = parts.isEmpty() ? "" : parts.removeLast();
        return parts.isEmpty() ? last : String.join(", ", parts) + " and " + last;
    }

    /** Returns a phrase such as "a and b are down". */
    private static String describeState(Collection<String> services, State state) {
        return joinNames(services)
                + (services.size() == 1 ? " is " : " are ")
                + (state == State.MAINTENANCE ? "partly in maintenance" : state.jsonValue());
    }

    /**
     * Returns the headline of the summary. If the most severe problem concerns a service, the
     * headline names up to {@code MAX_NAMES} services in that state and counts the rest. Otherwise,
     * the headline is the message of that problem. If there are no problems, the headline says that
     * the cluster is healthy or that no services are registered.
     *
     * @param problems sorted from most to least severe
     * @param complete false if ACLs hid some of the data from the caller
     */
    static String headline(List<Finding> problems, boolean complete, int serviceCount) {
        List<Finding> visible =
                problems.stream()
                        .filter(problem ->
                                !problem.suppressed() && problem.state() != State.HEALTHY)
                        .toList();
        if (visible.isEmpty()) {
            if (!complete) {
                return "No problems found in the resources that your token can read";
            }
            return serviceCount == 0 ? "No services are registered" : "Cluster is healthy";
        }
        Finding worst = visible.getFirst();
        List<String> services =
                visible.stream()
                        .filter(problem ->
                                problem.state() == worst.state() && problem.instances() > 0)
                        .map(Finding::name)
                        .toList();
        return worst.instances() == 0 ? worst.message() : describeState(services, worst.state());
    }

    /**
     * Returns a message that describes the state of a service and counts its instances by status,
     * such as passing or in maintenance.
     *
     * @param instances the severity of each instance's worst check
     * @param backups the datacenters or services that HAProxy has failed over to, if any
     */
    static String service(
            String name, State state, List<CheckSeverity> instances, Collection<String> backups) {
        int passing = Collections.frequency(instances, CheckSeverity.NONE);
        int inMaintenance = Collections.frequency(instances, CheckSeverity.MAINTENANCE);
        int warning = Collections.frequency(instances, CheckSeverity.WARNING);
        long flapping = instances.stream().filter(CheckSeverity::isFlapping).count();
        return describeState(List.of(name), state)
                + ": %d of %s passing".formatted(passing, count(instances.size(), "instance"))
                + (inMaintenance == 0 ? "" : ", " + inMaintenance + " in maintenance")
                + (warning == 0 ? "" : ", " + warning + " warning")
                + (flapping == 0 ? "" : ", " + flapping + " flapping")
                + (backups.isEmpty() ? "" : "; HAProxy has failed over to " + joinNames(backups));
    }

    /** Describes a service whose requests fail in HAProxy, even if its checks are passing. */
    static String failingRequests(String name, State state, FailingRequests failing) {
        String share = failing.percent() == 100 ? "all" : "about " + failing.percent() + "% of";
        String servers =
                failing.servers().isEmpty()
                        ? ""
                        : " (affected servers: " + joinNames(failing.servers()) + ")";
        return "%s: %s requests through HAProxy on %s are failing%s"
                .formatted(
                        describeState(List.of(name), state), share, failing.haproxyNode(), servers);
    }

    /**
     * Describes a node's problem and its effect on services.
     *
     * @param check the worst check of the node
     * @param down the affected services that have no usable instance left
     * @param reduced the affected services that have fewer healthy instances but are not down
     */
    static String node(
            String name,
            CheckSeverity condition,
            Cause check,
            List<String> down,
            List<String> reduced) {
        String checkIs = "Check \"%s\" on node %s is ".formatted(check.name(), name);
        String problem =
                switch (condition) {
                    case UNREACHABLE -> "Node " + name + " is unreachable";
                    case MAINTENANCE -> "Node " + name + " is in maintenance";
                    case FLAPPING, FLAPPING_CRITICAL ->
                            check.checkId().equals(HealthCheck.SERF_HEALTH)
                                    ? "Node " + name + " is intermittently unreachable"
                                    : checkIs + "flapping";
                    default -> checkIs + check.status();
                };
        List<String> effects = new ArrayList<>();
        if (!down.isEmpty()) {
            effects.add(describeState(down, State.DOWN));
        }
        if (!reduced.isEmpty()) {
            String verb = reduced.size() == 1 ? " has" : " have";
            String when = condition == CheckSeverity.FLAPPING ? " at times" : "";
            effects.add(joinNames(reduced) + verb + " fewer healthy instances" + when);
        }
        return problem + (effects.isEmpty() ? "" : ": " + String.join("; ", effects));
    }

    /** Describes the state of the servers when there is no leader or a voter is unavailable. */
    static String servers(Servers servers) {
        int voters = servers.voters();
        int available = voters - servers.unavailable().size();
        int quorum = voters / 2 + 1;
        String availability =
                "%d of %s %s available"
                        .formatted(
                                available, count(voters, "server"), available == 1 ? "is" : "are");
        if (servers.hasLeader()) {
            String tolerance =
                    available > quorum
                            ? "the cluster can tolerate "
                                    + count(available - quorum, "more failure")
                            : "one more failure will cause a loss of quorum";
            return "%s: %s, and %s. %s"
                    .formatted(
                            unavailableServers(servers),
                            availability,
                            tolerance,
                            serverActions(servers));
        }
        if (voters == 0) {
            return "The cluster has no leader: the servers are waiting to bootstrap. Run"
                    + " \"registry members\" to check that at least bootstrap_expect servers have"
                    + " joined";
        }
        if (available < quorum) {
            return "The cluster has no leader: %s, but a quorum requires %d. %s. %s"
                    .formatted(
                            availability,
                            quorum,
                            unavailableServers(servers),
                            serverActions(servers));
        }
        if (!servers.disconnected().isEmpty()) {
            return "The cluster has no reachable leader: cannot connect to %s. Check that the firewall allows connections to the server port"
                    .formatted(joinNames(servers.disconnected()));
        }
        return "The cluster has no leader: %s, but no election has succeeded. Check the server logs: %s"
                .formatted(availability, SHOW_AGENT_LOG);
    }

    /**
     * Returns one sentence for each reason why servers are unavailable, such as "Servers s1 and s2
     * are unreachable".
     */
    private static String unavailableServers(Servers servers) {
        List<String> sentences = new ArrayList<>();
        namesByReason(servers)
                .forEach((reason, names) -> {
                    String subject = names.size() == 1 ? "Server %s is " : "Servers %s are ";
                    String condition =
                            switch (reason) {
                                case UNREACHABLE -> "unreachable";
                                case DATA_LOST -> "running with missing Raft data";
                                case DISCONNECTED -> "not accepting connections from the leader";
                                case UNHEALTHY -> "running but unhealthy";
                            };
                    sentences.add(subject.formatted(joinNames(names)) + condition);
                });
        return String.join(". ", sentences);
    }

    /** Returns one suggested action for each reason why servers are unavailable. */
    private static String serverActions(Servers servers) {
        List<String> sentences = new ArrayList<>();
        namesByReason(servers)
                .forEach((reason, names) -> {
                    String action =
                            switch (reason) {
                                case UNREACHABLE -> "Start %s, or check the network";
                                case DISCONNECTED ->
                                        "Check that the server port (ports.server, default 8300) is open on %s";
                                case DATA_LOST, UNHEALTHY ->
                                        "Check the log on %s: " + SHOW_AGENT_LOG;
                            };
                    sentences.add(action.formatted(joinNames(names)));
                });
        return String.join(". ", sentences);
    }

    private static Map<Absence, List<String>> namesByReason(Servers servers) {
        Map<Absence, List<String>> names = new EnumMap<>(Absence.class);
        servers.unavailable()
                .forEach((name, server) ->
                        names.computeIfAbsent(server.reason(), _ -> new ArrayList<>()).add(name));
        return names;
    }

    /**
     * Returns the suggested action for a failing check, or "" if there is none (for example, for a
     * TTL check). The suggested {@code registry} and {@code curl} commands take their ACL token
     * from {@code CONSUL_HTTP_TOKEN}.
     */
    static String remediation(HealthCheck check) {
        String id = check.checkId();
        if (id.equals(HealthCheck.SERF_HEALTH)) {
            return "Check the agent's log on %s: %s. If the node will not return, remove it: registry force-leave %s"
                    .formatted(check.node(), SHOW_AGENT_LOG, shellQuote(check.node()));
        }
        if (check.isMaintenance()) {
            String service = id.replaceFirst("^" + HealthCheck.SERVICE_MAINTENANCE_PREFIX, "");
            String serviceFlag = id.equals(service) ? "" : " -service=" + shellQuote(service);
            return "To end maintenance, run on %s: registry maint -disable%s"
                    .formatted(check.node(), serviceFlag);
        }
        if (check.interval().isEmpty()) {
            return "";
        }
        // curl omits a header with an empty value, so the command also works without a token.
        String url = "http://127.0.0.1:8500" + UrlQuery.path("/v1/agent/check/run/", id);
        return "To repeat the check now, run on %s: curl -X PUT -H \"X-Consul-Token: $CONSUL_HTTP_TOKEN\" %s"
                .formatted(check.node(), shellQuote(url));
    }

    /** Quotes an argument for a POSIX shell if it contains special characters. */
    private static String shellQuote(String argument) {
        return argument.matches("[\\w@%+=:,./-]+")
                ? argument
                : "'" + argument.replace("'", "'\\''") + "'";
    }

    /** Returns a phrase such as "1 server" or "3 servers". */
    private static String count(int number, String noun) {
        return number + " " + noun + (number == 1 ? "" : "s");
    }

    /**
     * Describes a problem with the HAProxy on a node.
     *
     * @param details the affected services or certificate files, or the reported error; may be
     *     empty
     */
    static String haproxy(String node, Fault type, Collection<String> details) {
        return "HAProxy on " + node + " " + type.text + joinNames(details);
    }

    /** Returns a backend's name for messages, such as "web" or "web in dc2". */
    static String backendName(HaproxyBackend backend) {
        String datacenter = backend.datacenter();
        return backend.service() + (datacenter.isEmpty() ? "" : " in " + datacenter);
    }

    /**
     * Returns the service name of a backend that has no available instance, followed by the reason
     * if it is known. For example: "web (n1/web is down: can't connect)".
     */
    static String unavailableBackend(HaproxyBackend backend, boolean isRegistered) {
        if (!isRegistered) {
            return backendName(backend) + " (the service is not registered)";
        }
        return backendName(backend)
                + backend.differences().stream()
                        .limit(1)
                        .filter(first -> !first.reason().isEmpty())
                        .map(first ->
                                " (%s is %s: %s)"
                                        .formatted(first.server(), first.state(), first.reason()))
                        .collect(Collectors.joining());
    }

    /**
     * Describes agent or CA certificates that have expired or will expire soon.
     *
     * @param firstExpiry when the first certificate expires, or null if the certificates have
     *     already expired
     */
    static String certificates(boolean isCa, List<String> nodes, @Nullable Instant firstExpiry) {
        String expiry =
                firstExpiry == null
                        ? "have expired"
                        : "expire " + EXPIRY_FORMAT.format(firstExpiry);
        return isCa
                ? ("CA certificates on %s %s: add a new CA certificate to ca_file or ca_path "
                                + "and run \"registry reload\" on every agent. Then replace the "
                                + "agent certificates with ones signed by the new CA, and reload again")
                        .formatted(joinNames(nodes), expiry)
                : "TLS certificates on %s %s: replace the certificate files, then run \"registry reload\" on each node"
                        .formatted(joinNames(nodes), expiry);
    }

    /**
     * Returns the message for a registration that the servers rejected.
     *
     * @param service the ID of the rejected service, or an empty string if the node registration
     *     was rejected
     */
    static String registrationFailed(String service, List<String> nodes, String reason) {
        String subject = nodes.size() == 1 ? "node" : "nodes";
        return "Failed to register %s %s: %s"
                .formatted(
                        service.isEmpty() ? subject : "service " + service + " on",
                        joinNames(nodes),
                        reason);
    }
}
