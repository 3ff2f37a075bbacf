package registry.agent.metrics;

import registry.server.raft.RaftListener;

/** A listener that records Raft events under Consul's metric names. */
public final class RaftMetrics implements RaftListener {
    private final Series applied;
    private final Series commitTime;
    private final Series lastContact;
    private final Series candidate;
    private final Series leader;

    public RaftMetrics(Metrics metrics) {
        applied = metrics.counter("raft.apply");
        commitTime = metrics.sample("raft.commitTime");
        lastContact = metrics.sample("raft.leader.lastContact");
        candidate = metrics.counter("raft.state.candidate");
        leader = metrics.counter("raft.state.leader");
    }

    @Override
    public void committed(long nanos) {
        applied.count();
        commitTime.add(nanos / 1e6);
    }

    @Override
    public void followerChecked(long millis) {
        lastContact.add(millis);
    }

    @Override
    public void electionStarted() {
        candidate.count();
    }

    @Override
    public void electionWon() {
        leader.count();
    }
}
