package registry.server.health.summary;

import java.time.Duration;
import java.time.Instant;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import registry.api.ApiException;
import registry.api.HealthSummary;
import registry.common.acl.Authorizer;
import registry.common.task.Clock;
import registry.common.task.Loop;
import registry.server.raft.ReplicatedLog;
import registry.server.state.State;
import registry.server.state.StateStore;

/**
 * The background task of the health summary. It polls the {@link VoterTracker} on every server. On the leader, it also
 * evaluates the cluster's health, and logs and records the changes.
 */
final class HealthMonitor implements AutoCloseable {
    private static final Logger log = LoggerFactory.getLogger(HealthMonitor.class);
    private static final Duration POLL_INTERVAL = Duration.ofSeconds(1);

    /** The number of consecutive polls that evaluate a new state. {@link HealthLogger} needs two that agree. */
    private static final int EVALUATIONS_PER_CHANGE = 2;

    /** The interval between evaluations of an unchanged state. */
    private static final int IDLE_INTERVAL_POLLS = 5;

    private final StateStore store;
    private final ReplicatedLog consensus;
    private final VoterTracker voters;
    private final HealthSummarizer summarizer;
    private final StateRecorder recorder;
    private final Clock clock;
    private final HealthLogger logger;
    private final Loop loop;

    private long lastIndex = -1;
    private int unchangedPolls;

    HealthMonitor(
            StateStore store,
            ReplicatedLog consensus,
            VoterTracker voters,
            HealthSummarizer summarizer,
            StateRecorder recorder,
            Clock clock) {
        this.store = store;
        this.consensus = consensus;
        this.voters = voters;
        this.summarizer = summarizer;
        this.recorder = recorder;
        this.clock = clock;
        this.logger = new HealthLogger(clock.nanos());
        this.loop = new Loop("health-summary", clock, this::poll);
    }

    void start() {
        clock.after(POLL_INTERVAL, loop::start);
    }

    private Duration poll(long nowNanos) {
        voters.poll();
        State state = store.current();
        unchangedPolls = state.index() == lastIndex ? unchangedPolls + 1 : 0;
        lastIndex = state.index();
        if (!consensus.isReadyLeader()) {
            summarizer.reset();
            recorder.reset();
        } else {
            summarizer.advanceFlapWindow();
            // Evaluate less often while the state is unchanged. New problems can then come only
            // from outside the state, for example from gossip or from the passage of time.
            if (unchangedPolls < EVALUATIONS_PER_CHANGE
                    || unchangedPolls % IDLE_INTERVAL_POLLS == 0
                    || recorder.hasPending()) {
                evaluate(state);
            }
        }
        if (consensus.leaderId().isEmpty()) {
            logger.logNoLeader(voters.servers(), nowNanos);
        } else {
            logger.leaderSeen(nowNanos);
        }
        return POLL_INTERVAL;
    }

    private void evaluate(State state) {
        Instant now = clock.now();
        HealthEvaluator evaluator = summarizer.evaluator(state, Authorizer.ALLOW_ALL, "");
        HealthSummary summary = summarizer.summarize(evaluator, Authorizer.ALLOW_ALL);
        summarizer.updateFirstSeen(summary);
        logger.logChange(summary);
        try {
            recorder.record(evaluator, now, clock.nanos());
        } catch (ApiException e) {
            log.warn("failed to record service states: error=\"{}\"", e.getMessage());
        }
    }

    @Override
    public void close() {
        loop.close();
    }
}
