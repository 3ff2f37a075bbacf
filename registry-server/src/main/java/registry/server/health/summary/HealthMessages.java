package registry.server.health.summary;

import static registry.api.HealthSummary.State.DOWN;
import static registry.api.HealthSummary.State.FLAPPING;
import static registry.api.HealthSummary.State.MAINTENANCE;

import java.util.ArrayList;
import java.util.Collection;
import java.util.Collections;
import java.util.List;
import java.util.stream.Collectors;
import registry.api.HaproxyReport.Backend;
import registry.api.HaproxyReport.Difference;
import registry.api.HealthCheck;
import registry.api.HealthSummary;
import registry.api.HealthSummary.Advice;
import registry.api.HealthSummary.Problem;
import registry.api.HealthSummary.ServiceState;
import registry.api.HealthSummary.Subject;
import registry.common.os.ShellWords;
import registry.common.util.Plurals;

/** The phrases of the health summary, which the web UI, the CLI and the log all show. */
final class HealthMessages {
    /** Names both units, because a host that was migrated from Consul keeps its unit. */
    static final String SHOW_AGENT_LOG = "journalctl -u registry -u consul";

    private static final int MAX_NAMES = 4;

    private HealthMessages() {}

    /** Returns a list such as "a, b and c" or "a, b, c, d and 7 more", or "" for no names. */
    static String joinNames(Collection<String> names) {
        List<String> parts = new ArrayList<>(names.stream().limit(MAX_NAMES).toList());
        if (names.size() > MAX_NAMES) {
            parts.add(names.size() - MAX_NAMES + " more");
        }
        String last = parts.isEmpty() ? "" : parts.removeLast();
        return parts.isEmpty() ? last : String.join(", ", parts) + " and " + last;
    }

    /** Returns a phrase such as "a and b are down". */
    static String describeState(Collection<String> services, HealthSummary.State state) {
        return joinNames(services)
                + (services.size() == 1 ? " is " : " are ")
                + (state == MAINTENANCE ? "partly in maintenance" : state.jsonValue());
    }

    /**
     * Returns the headline of the summary. It names the services that are down, or else those that have the most severe
     * problem of their own. If there are none, or if the servers have the most severe problem, the headline is the
     * title of that problem.
     *
     * @param problems sorted from most to least severe
     * @param complete false if ACLs hid some of the data from the caller
     */
    static String headline(List<Problem> problems, List<ServiceState> services, boolean complete, int serviceCount) {
        if (problems.isEmpty()) {
            if (!complete) {
                return "Cluster health is unknown, because ACLs hide some of the data";
            }
            return serviceCount == 0 ? "No services are registered" : "Cluster is healthy";
        }
        Problem worst = problems.getFirst();
        List<String> names = worst.state() == DOWN
                ? services.stream()
                        .filter(each -> each.state() == DOWN)
                        .map(ServiceState::name)
                        .toList()
                : problems.stream()
                        .filter(each -> each.state() == worst.state() && each.subject() == Subject.SERVICE)
                        .map(Problem::name)
                        .filter(name -> !name.isEmpty())
                        .toList();
        return worst.subject() == Subject.SERVERS || names.isEmpty()
                ? worst.title()
                : describeState(names, worst.state());
    }

    /**
     * Returns a phrase such as "1 of 3 instances passing, 1 in maintenance".
     *
     * @param instances the severity of each instance's worst check
     */
    static String instanceCounts(List<CheckSeverity> instances) {
        int passing = Collections.frequency(instances, CheckSeverity.NONE);
        int inMaintenance = Collections.frequency(instances, CheckSeverity.MAINTENANCE);
        int warning = Collections.frequency(instances, CheckSeverity.WARNING);
        long flapping = instances.stream().filter(CheckSeverity::isFlapping).count();
        return "%d of %s passing".formatted(passing, Plurals.count(instances.size(), "instance"))
                + (inMaintenance == 0 ? "" : ", " + inMaintenance + " in maintenance")
                + (warning == 0 ? "" : ", " + warning + " warning")
                + (flapping == 0 ? "" : ", " + flapping + " flapping");
    }

    /** Returns a clause that names the backups in use, or "" if there are none. */
    static String failover(Collection<String> backups) {
        return backups.isEmpty() ? "" : "; HAProxy has failed over to " + joinNames(backups);
    }

    /** Returns a phrase such as "at least 5% of requests through HAProxy". */
    static String failureRate(Backend backend) {
        int percent = backend.failedPercent();
        return (percent == 100 ? "all" : "at least " + percent + "% of") + " requests through HAProxy";
    }

    /** Returns a phrase such as " in backend primary", or "" if it would repeat the service's name. */
    static String inBackend(Backend backend) {
        return backend.key().isEmpty() || backend.key().equals(backend.service()) ? "" : " in backend " + backend.key();
    }

    static String noInstance(String haproxyNode, Backend backend) {
        return "HAProxy on %s has no available instance%s%s"
                .formatted(
                        haproxyNode,
                        inBackend(backend),
                        backend.differences().isEmpty()
                                ? " (the backend selects no passing instance)"
                                : firstDifference(backend));
    }

    static String failingRequests(String haproxyNode, Backend backend) {
        List<String> servers = backend.failingServers();
        return "%s on %s are failing%s%s%s"
                .formatted(
                        failureRate(backend),
                        haproxyNode,
                        inBackend(backend),
                        backend.failureCause().isEmpty() ? "" : ": " + backend.failureCause(),
                        servers.isEmpty() ? "" : " (affected servers: " + joinNames(servers) + ")");
    }

    /** Returns a phrase such as " (n1/web is down: can't connect)", or "" if no reason is known. */
    static String firstDifference(Backend backend) {
        return firstDifference(backend.differences());
    }

    static String firstDifference(List<Difference> differences) {
        return differences.stream()
                .limit(1)
                .filter(first -> !first.reason().isEmpty())
                .map(first -> " (%s is %s: %s)"
                        .formatted(first.server(), first.state().jsonValue(), first.reason()))
                .collect(Collectors.joining());
    }

    /** Returns the title for the worst check of a node. */
    static String node(HealthCheck check, CheckSeverity condition) {
        String name = check.node();
        String checkIs = "Check \"%s\" on node %s is ".formatted(check.name(), name);
        return switch (condition) {
            case UNREACHABLE -> "Node " + name + " is unreachable";
            case MAINTENANCE -> "Node " + name + " is in maintenance";
            case FLAPPING, FLAPPING_CRITICAL ->
                check.checkId().equals(HealthCheck.SERF_HEALTH)
                        ? "Node " + name + " is intermittently unreachable"
                        : checkIs + "flapping";
            default -> checkIs + check.status();
        };
    }

    /**
     * Returns a modifiable list of clauses that describe the effect of a node on its services.
     *
     * @param condition the severity of the node's worst check, or {@code NONE} if it has left
     */
    static List<String> effects(CheckSeverity condition, Collection<ServiceState> services) {
        List<String> down = services.stream()
                .filter(each -> each.state() == DOWN)
                .map(ServiceState::name)
                .toList();
        List<String> reduced = services.stream()
                .filter(each -> each.state() != DOWN && condition != CheckSeverity.WARNING)
                .filter(each -> each.healthy() < each.instances() || each.instances() == 0)
                .map(ServiceState::name)
                .toList();
        List<String> effects = new ArrayList<>();
        if (!down.isEmpty()) {
            effects.add(describeState(down, DOWN));
        }
        if (!reduced.isEmpty()) {
            String verb = reduced.size() == 1 ? " has" : " have";
            String when = condition == CheckSeverity.FLAPPING ? " at times" : "";
            effects.add(joinNames(reduced) + verb + " fewer healthy instances" + when);
        }
        return effects;
    }

    /**
     * Returns the suggested steps for a failing check. Most checks have none. The commands take their ACL token from
     * {@code CONSUL_HTTP_TOKEN}.
     */
    static List<Advice> advice(HealthCheck check) {
        String id = check.checkId();
        if (id.equals(HealthCheck.SERF_HEALTH)) {
            return List.of(
                    systemdAdvice("Check the agent's log on " + check.node(), SHOW_AGENT_LOG),
                    new Advice(
                            "To remove the node permanently, stop its host, keep it stopped, and run",
                            "registry force-leave " + ShellWords.argument(check.node())));
        }
        // Without an instance ID, the command would end the node's maintenance.
        if (check.isMaintenance() && !id.equals(HealthCheck.SERVICE_MAINTENANCE_PREFIX)) {
            String prefix = HealthCheck.SERVICE_MAINTENANCE_PREFIX;
            String serviceFlag =
                    id.startsWith(prefix) ? " -service=" + ShellWords.quote(id.substring(prefix.length())) : "";
            return List.of(
                    new Advice("To end maintenance, run on " + check.node(), "registry maint -disable" + serviceFlag));
        }
        return List.of();
    }

    /**
     * Returns advice whose command needs systemd.
     *
     * @param text an instruction that is complete without the command, for use in a container
     */
    static Advice systemdAdvice(String text, String command) {
        return new Advice(text + ". With systemd", command);
    }
}
