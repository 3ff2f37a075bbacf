package registry.server.identity;

import java.util.List;
import registry.common.identity.ServerStatus;
import registry.common.identity.ServerStatus.Phase;
import registry.server.config.AclConfig;

/**
 * The part of {@link ClusterRules} that keeps a new server without {@code acl.enabled} out of a cluster with ACLs. Such
 * a server would give the cluster's data to every client. The rule precedes each action that enters a cluster, and no
 * leader replicates to a server before that.
 *
 * <p>A server that is already a member is not affected, so that ACLs can be enabled on one server at a time.
 */
final class AclRules {
    private AclRules() {}

    /** Returns {@code action}, unless it would enter a cluster that has ACLs or may have them. */
    static Action restrict(ClusterView view, Action action) {
        if (!view.local().isAclOmitted()) {
            return action;
        }
        return switch (action) {
            case Action.Join(String clusterId) -> join(view, clusterId, action);
            case Action.Rejoin rejoin -> join(view, rejoin.clusterId(), action);
            case Action.Vote(var vote) -> bootstrap(view, vote.clusterId(), action);
            case Action.StartRaft _ when view.phase() == Phase.EMPTY -> bootstrap(view, view.clusterId(), action);
            default -> action;
        };
    }

    private static Action join(ClusterView view, String clusterId, Action action) {
        var leaders = view.responses().stream()
                .filter(other -> other.isMemberOf(clusterId) && other.isLeader())
                .toList();
        return leaders.isEmpty()
                ? ClusterRules.waitForLeader(clusterId)
                : stopIfAnyHasAcls(leaders, "the cluster's leader, %s, has ACLs enabled", action);
    }

    /** A new cluster has no leader yet, and any of its servers may become the leader. */
    private static Action bootstrap(ClusterView view, String clusterId, Action action) {
        var servers = view.responses().stream()
                .filter(other -> other.belongsToOrMayJoin(clusterId))
                .toList();
        return stopIfAnyHasAcls(servers, "server %s of this new cluster has ACLs enabled", action);
    }

    private static Action stopIfAnyHasAcls(List<ServerStatus> servers, String reason, Action action) {
        for (ServerStatus other : servers) {
            if (!other.resources().acl().equals(ServerStatus.ACL_DISABLED)) {
                return new Action.Stop(
                        AclConfig.omissionError(reason.formatted(other.server().name())));
            }
        }
        return action;
    }
}
