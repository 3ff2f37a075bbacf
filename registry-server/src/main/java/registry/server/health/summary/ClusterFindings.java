package registry.server.health.summary;

import java.util.ArrayList;
import java.util.List;
import registry.api.HealthSummary.Finding;
import registry.api.HealthSummary.State;
import registry.api.HealthSummary.Subject;
import registry.rpc.acl.Authorizer;
import registry.rpc.acl.Permission;
import registry.rpc.acl.Resource;
import registry.rpc.membership.MembershipView.Peer;

/**
 * The health summary findings about gossip members that belong to another cluster. Each finding
 * includes the commands that fix the problem.
 */
final class ClusterFindings {
    private static final int MAX_NAMES = 5;

    private ClusterFindings() {}

    /**
     * Returns the problems caused by members of other clusters. All such servers are reported as
     * one problem, and all such client agents as another.
     *
     * @param foreign the live members of other clusters
     * @param caller determines which nodes the messages may name
     */
    static List<Finding> of(List<Peer> foreign, Authorizer caller) {
        List<Finding> problems = new ArrayList<>();
        List<Peer> servers = foreign.stream().filter(Peer::server).toList();
        if (!servers.isEmpty()) {
            String message =
                    ("Two clusters share this gossip pool: the servers of the other cluster "
                                    + "are %s. Run \"registry leave\" on each of those servers. Before "
                                    + "you start them again, do one of the following. To keep the "
                                    + "clusters separate, remove this cluster's addresses from their "
                                    + "retry_join setting. To add them to this cluster without their "
                                    + "data, move their data directories elsewhere")
                            .formatted(names(servers, caller));
            problems.add(Finding.of(State.DOWN, Subject.SERVERS, "", message, null));
        }
        List<Peer> clients = foreign.stream().filter(member -> !member.server()).toList();
        if (!clients.isEmpty()) {
            String message =
                    ("Some client agents belong to another cluster: %s. To move an agent to this cluster, run \"registry leave\" on it and start it again"
                                    + " with retry_join set to this cluster's servers")
                            .formatted(names(clients, caller));
            problems.add(Finding.of(State.DEGRADED, Subject.SERVERS, "", message, null));
        }
        return problems;
    }

    private static String names(List<Peer> members, Authorizer caller) {
        List<String> readable =
                members.stream()
                        .filter(member ->
                                caller.allows(Permission.read(Resource.NODE, member.name())))
                        .limit(MAX_NAMES)
                        .map(member -> "%s (%s)".formatted(member.name(), member.address()))
                        .toList();
        int unnamed = members.size() - readable.size();
        if (unnamed == 0) {
            return String.join(", ", readable);
        }
        return readable.isEmpty()
                ? "hidden by ACLs"
                : String.join(", ", readable) + " and " + unnamed + " more";
    }
}
