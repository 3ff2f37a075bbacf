package registry.server.health.summary;

import java.time.Instant;
import java.util.ArrayList;
import java.util.Collection;
import java.util.Comparator;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.StringJoiner;
import java.util.TreeMap;
import java.util.function.BinaryOperator;
import java.util.function.Predicate;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import registry.api.HealthSummary.Advice;
import registry.api.HealthSummary.Kind;
import registry.api.HealthSummary.Problem;
import registry.api.HealthSummary.State;
import registry.common.acl.Authorizer;
import registry.common.acl.Permission;
import registry.common.acl.Resource;
import registry.common.identity.MembershipView.Peer;
import registry.common.identity.ServerStatus;
import registry.server.raft.Consensus;

/**
 * The health summary findings about gossip members that belong to another cluster, and about servers that wait for an
 * operator or disagree about ACLs.
 */
public final class ClusterFindings {
    private static final int MAX_NAMES = 5;

    private ClusterFindings() {}

    /**
     * Returns the problems caused by members of other clusters. All such servers are reported as one problem, and all
     * such client agents as another.
     *
     * @param foreign the live members of other clusters
     * @param statuses see {@link Consensus#statuses}
     * @param caller determines which nodes the messages may name
     */
    static List<Problem> of(List<Peer> foreign, List<ServerStatus> statuses, Authorizer caller, Instant now) {
        List<Problem> problems = new ArrayList<>();
        List<Peer> servers = foreign.stream().filter(Peer::server).toList();
        Predicate<String> mayName = name -> caller.allows(Permission.read(Resource.NODE, name));
        if (!servers.isEmpty()) {
            Set<String> nodeIds = servers.stream().map(Peer::id).collect(Collectors.toSet());
            List<ServerStatus> visible = statuses.stream()
                    .filter(status -> status.equals(own(statuses))
                            || nodeIds.contains(status.server().nodeId()))
                    .toList();
            String detail = "the servers of the other cluster are %s.%s"
                    .formatted(names(servers, caller), compare(visible, mayName, now));
            problems.add(Problem.of(Kind.FOREIGN_SERVERS, State.DOWN, "", "Two clusters share this gossip pool", detail)
                    .withNodes(nodes(servers, visible, mayName))
                    .withAdvice(List.of(
                            new Advice(
                                    "Decide which cluster to keep, and save a snapshot of both",
                                    "registry snapshot save -stale FILE"),
                            new Advice("Then run on each server of the cluster that you do not keep", "registry leave"),
                            new Advice(
                                    "Before you start such a server again, move its data directory aside or give it a retry_join setting that keeps it separate",
                                    ""))));
        }
        twoHistories(statuses, mayName, now).ifPresent(problems::add);
        ServerStatus.lostQuorum(statuses)
                .map(reason -> Problem.of(
                        Kind.SERVER_WAITING, State.DOWN, "", "The servers are waiting for a recovery", reason))
                .ifPresent(problems::add);
        for (ServerStatus status : statuses) {
            String name = status.server().name();
            if (!status.problem().isEmpty()
                    && status.clusterId().equals(own(statuses).clusterId())
                    && mayName.test(name)) {
                State state = own(statuses).hasLeader() ? State.DEGRADED : State.DOWN;
                problems.add(Problem.of(
                                Kind.SERVER_WAITING,
                                state,
                                "",
                                "Server " + name + " is waiting for an operator",
                                status.problem())
                        .withId("server_waiting:" + name)
                        .withNodes(List.of(name)));
            }
        }
        aclMismatch(statuses, mayName).ifPresent(problems::add);
        List<Peer> clients = foreign.stream().filter(member -> !member.server()).toList();
        if (!clients.isEmpty()) {
            problems.add(Problem.of(
                            Kind.FOREIGN_CLIENTS,
                            State.DEGRADED,
                            "",
                            "Some client agents belong to another cluster",
                            names(clients, caller))
                    .withNodes(nodes(clients, List.of(), mayName))
                    .withAdvice(List.of(new Advice(
                            "An agent whose servers are gone moves within a minute if this cluster is at its join addresses. To move any other agent, set its retry_join to this cluster's servers and restart it",
                            ""))));
        }
        return problems;
    }

    private static Optional<Problem> twoHistories(List<ServerStatus> statuses, Predicate<String> mayName, Instant now) {
        List<ServerStatus> others =
                statuses.isEmpty() ? List.of() : own(statuses).otherHistory(statuses);
        if (others.isEmpty()) {
            return Optional.empty();
        }
        String detail = "a server was probably restored from a disk image. This is %s. The other is %s."
                .formatted(
                        own(statuses).describeCluster(now, mayName),
                        others.getFirst().describeCluster(now, mayName));
        var advice = new Advice(
                "Stop the restored server and keep its data directory. Then follow "
                        + "\"Choose between two histories\" in docs/guides/outage-recovery.md",
                "");
        return Optional.of(Problem.of(Kind.FOREIGN_SERVERS, State.DOWN, "", "The cluster has two histories", detail)
                .withId("foreign_servers:history")
                .withNodes(nodes(List.of(), List.of(own(statuses), others.getFirst()), mayName))
                .withAdvice(List.of(advice)));
    }

    /**
     * Returns the problem of a server that cannot evaluate the health summary because it has no current state.
     *
     * @param statuses see {@link Consensus#statuses}
     * @param mayName whether other servers may be named. Tokens cannot be resolved without state.
     */
    public static Optional<String> withoutState(List<ServerStatus> statuses, boolean mayName, Instant now) {
        if (statuses.isEmpty()) {
            return Optional.empty();
        }
        String ownProblem = own(statuses).problem();
        String problem =
                ownProblem.isEmpty() ? ServerStatus.lostQuorum(statuses).orElse("") : ownProblem;
        if (clusters(statuses).size() < 2) {
            return Optional.of(problem).filter(text -> !text.isEmpty());
        }
        return Optional.of(
                (problem.isEmpty() ? "This server has no leader, and servers of several clusters respond" : problem)
                        + "."
                        + compare(statuses, _ -> mayName, now));
    }

    private static Optional<Problem> aclMismatch(List<ServerStatus> statuses, Predicate<String> mayName) {
        Map<String, List<String>> namesBySetting = new TreeMap<>();
        for (ServerStatus status : statuses) {
            if (status.belongsToOrMayJoin(own(statuses).clusterId())) {
                String acl = status.resources().acl();
                String setting =
                        acl.equals(ServerStatus.ACL_DISABLED) ? "ACLs are disabled" : "default_policy is " + acl;
                namesBySetting
                        .computeIfAbsent(setting, _ -> new ArrayList<>())
                        .add(status.server().name());
            }
        }
        if (namesBySetting.size() < 2) {
            return Optional.empty();
        }
        var detail = new StringJoiner("; ").setEmptyValue("their names are hidden by ACLs");
        namesBySetting.forEach((setting, names) -> {
            List<String> readable = names.stream().filter(mayName).sorted().toList();
            if (!readable.isEmpty()) {
                detail.add(setting + " on " + String.join(", ", readable));
            }
        });
        var advice = new Advice(
                "Set the same acl.enabled and acl.default_policy on all servers, and restart the changed servers one at a time",
                "");
        return Optional.of(Problem.of(
                        Kind.ACL_MISMATCH,
                        State.DEGRADED,
                        "",
                        "The servers have different ACL settings",
                        detail.toString())
                .withNodes(namesBySetting.values().stream()
                        .flatMap(List::stream)
                        .filter(mayName)
                        .toList())
                .withAdvice(List.of(advice)));
    }

    /** Returns this server's status, which {@link Consensus#statuses} lists first. */
    private static ServerStatus own(List<ServerStatus> statuses) {
        return statuses.getFirst();
    }

    /** Returns the most advanced server of each cluster. */
    private static Collection<ServerStatus> clusters(List<ServerStatus> statuses) {
        Map<String, ServerStatus> clusters = new LinkedHashMap<>();
        for (ServerStatus status : statuses) {
            clusters.merge(
                    status.clusterId(),
                    status,
                    BinaryOperator.maxBy(
                            Comparator.comparingLong(each -> each.raft().lastIndex())));
        }
        clusters.remove("");
        return clusters.values();
    }

    /** Returns one sentence per cluster, each with a leading space. */
    private static String compare(List<ServerStatus> statuses, Predicate<String> mayName, Instant now) {
        return clusters(statuses).stream()
                .map(status -> (status.clusterId().equals(own(statuses).clusterId()) ? " This is " : " The other is ")
                        + status.describeCluster(now, mayName)
                        + ".")
                .collect(Collectors.joining());
    }

    private static List<String> nodes(List<Peer> members, List<ServerStatus> clusters, Predicate<String> mayName) {
        return Stream.concat(
                        members.stream().map(Peer::name), clusters.stream().flatMap(each -> each.voterNames().stream()))
                .filter(mayName)
                .toList();
    }

    private static String names(List<Peer> members, Authorizer caller) {
        List<String> readable = members.stream()
                .filter(member -> caller.allows(Permission.read(Resource.NODE, member.name())))
                .limit(MAX_NAMES)
                .map(member -> "%s (%s)".formatted(member.name(), member.address()))
                .toList();
        int unnamed = members.size() - readable.size();
        if (unnamed == 0) {
            return String.join(", ", readable);
        }
        return readable.isEmpty() ? "hidden by ACLs" : String.join(", ", readable) + " and " + unnamed + " more";
    }
}
