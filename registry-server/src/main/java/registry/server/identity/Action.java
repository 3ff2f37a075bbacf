package registry.server.identity;

import java.util.List;
import registry.common.identity.BootstrapVote;
import registry.common.identity.ClusterNotes;
import registry.server.raft.MemberChange;

/** The next thing that a server must do, as decided by {@link ClusterRules}. */
sealed interface Action {
    Action NONE = new None();

    record None() implements Action {}

    /**
     * The instruction to try again later.
     *
     * @param reason the text to log
     * @param needsOperator whether the wait may not end without an operator
     */
    record Wait(String reason, boolean needsOperator) implements Action {}

    /** The instruction to report a configuration error and exit. */
    record Stop(String reason) implements Action {}

    /** The instruction to replace the server's notes. */
    record Remember(ClusterNotes notes) implements Action {}

    /** The instruction to store a bootstrap vote, before any other server learns of it. */
    record Vote(BootstrapVote vote) implements Action {}

    /** The instruction to assign an empty server to a cluster, whose leader then adds it. */
    record Join(String clusterId) implements Action {}

    record StartRaft() implements Action {}

    /** The instruction to set {@link ClusterView.Discovery#isFinished} for the rest of the run. */
    record FinishDiscovery() implements Action {}

    /** The instruction to become the only voter of a new cluster, and delete {@code peers.json}. */
    record Recover(String clusterId, ClusterNotes notes) implements Action {}

    /** The instruction to rename {@code peers.json}. */
    record RejectRecovery(String reason) implements Action {}

    /** The instruction to set the Raft data aside and join a cluster under a new Raft ID. */
    record Rejoin(String clusterId, String reason) implements Action {}

    /** The instruction to apply changes in order, and to discard the rest if one fails. */
    record ChangeMembers(List<MemberChange> changes) implements Action {}

    /** The instruction to transfer leadership to the first of the voters that JRaft accepts. */
    record Transfer(List<String> raftIds, String reason) implements Action {}
}
