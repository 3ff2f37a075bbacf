package registry.server.raft;

/** A change to the Raft configuration that affects one server. Changes are applied one at a time. */
public sealed interface MemberChange {
    String raftId();

    /** A change that adds a learner, which receives the log but does not vote. */
    record AddLearner(String raftId) implements MemberChange {}

    /** A change that removes a learner and stops replication to it. */
    record RemoveLearner(String raftId) implements MemberChange {}

    /** A change that adds a voter. It fails if the server does not catch up with the log in time. */
    record AddVoter(String raftId) implements MemberChange {}

    /** A change that removes a voter. */
    record RemoveVoter(String raftId) implements MemberChange {}
}
