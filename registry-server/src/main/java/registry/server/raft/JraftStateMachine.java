package registry.server.raft;

import com.alipay.sofa.jraft.Closure;
import com.alipay.sofa.jraft.Iterator;
import com.alipay.sofa.jraft.Status;
import com.alipay.sofa.jraft.conf.Configuration;
import com.alipay.sofa.jraft.core.StateMachineAdapter;
import com.alipay.sofa.jraft.entity.LeaderChangeContext;
import com.alipay.sofa.jraft.error.RaftError;
import com.alipay.sofa.jraft.error.RaftException;
import com.alipay.sofa.jraft.storage.snapshot.SnapshotReader;
import com.alipay.sofa.jraft.storage.snapshot.SnapshotWriter;
import java.io.IOException;
import java.io.InputStream;
import java.util.concurrent.Executor;
import java.util.function.BiConsumer;
import java.util.function.IntSupplier;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import registry.common.util.ByteArrays;

/**
 * An adapter that passes committed commands to the {@link StateMachine} on JRaft's state machine thread. An exception
 * while applying a command is fatal, because continuing could make this server's state diverge from that of the other
 * servers.
 */
final class JraftStateMachine extends StateMachineAdapter {
    private static final Logger log = LoggerFactory.getLogger(JraftStateMachine.class);

    private final StateMachine stateMachine;
    private final Executor snapshotWriter;
    private final SnapshotPolicy snapshotPolicy;
    private final IntSupplier voterCount;
    private final BiConsumer<String, Throwable> onFatalError;
    private final RaftListener listener;
    private volatile long leadingTerm;
    private volatile long lastWonTerm;
    private volatile long appliedIndex;
    private volatile AppliedEntry lastApplied = AppliedEntry.NONE;
    private volatile boolean soleVoter;

    /** Why the previous leader's term ended, as seen by this server. */
    private volatile String electionReason = "this server has known no leader since it started";

    /**
     * Creates the adapter.
     *
     * @param voterCount returns the current number of voters; called only on the leader
     * @param onFatalError stops the process after an unrecoverable error
     */
    JraftStateMachine(
            StateMachine stateMachine,
            Executor snapshotWriter,
            SnapshotPolicy snapshotPolicy,
            IntSupplier voterCount,
            BiConsumer<String, Throwable> onFatalError,
            RaftListener listener) {
        this.stateMachine = stateMachine;
        this.snapshotWriter = snapshotWriter;
        this.snapshotPolicy = snapshotPolicy;
        this.voterCount = voterCount;
        this.onFatalError = onFatalError;
        this.listener = listener;
    }

    /**
     * Returns the current term if this server is the leader and has applied an entry of that term. Otherwise returns 0.
     */
    long leadingTerm() {
        return leadingTerm;
    }

    /** Returns the index of the last applied command. JRaft's applied index can lag slightly behind this value. */
    long appliedIndex() {
        return appliedIndex;
    }

    /** Returns the last command of the last applied batch, or the end of the loaded snapshot. */
    AppliedEntry lastApplied() {
        return lastApplied;
    }

    /**
     * Returns whether this server is the only voter. While a second voter is being added, the result stays true until
     * the joint configuration is committed. This is safe because, until then, no other server can be elected without
     * this server's vote.
     */
    boolean isSoleVoter() {
        return soleVoter;
    }

    @Override
    public void onApply(Iterator entries) {
        long committedNanos = System.nanoTime();
        long term = 0;
        while (entries.hasNext()) {
            byte[] command = ByteArrays.readRemaining(entries.getData().duplicate());
            Object result;
            try {
                result = stateMachine.apply(entries.getIndex(), command);
            } catch (RuntimeException | Error e) {
                onFatalError.accept("failed to apply Raft log entry " + entries.getIndex(), e);
                throw e;
            }
            snapshotPolicy.onApplied(command.length);
            appliedIndex = entries.getIndex();
            term = entries.getTerm();
            if (entries.done() instanceof Proposal proposal) {
                listener.committed(committedNanos - proposal.startNanos());
                proposal.onApplied(result);
            }
            entries.next();
        }
        if (term > 0) {
            lastApplied = new AppliedEntry(appliedIndex, term);
        }
        stateMachine.onBatchApplied();
        snapshotPolicy.requestIfDue();
    }

    @Override
    public void onSnapshotSave(SnapshotWriter writer, Closure done) {
        StateMachine.Snapshot state = stateMachine.snapshot();
        long coveredBytes = snapshotPolicy.bytesSinceSnapshot();
        snapshotWriter.execute(() -> save((RaftSnapshotStore.Writer) writer, state, coveredBytes, done));
    }

    private void save(RaftSnapshotStore.Writer writer, StateMachine.Snapshot state, long coveredBytes, Closure done) {
        snapshotPolicy.onSnapshotStarted(coveredBytes);
        try {
            snapshotPolicy.onSnapshotWritten(writer.write(state));
            log.debug("snapshot written: covered_log_bytes={}", coveredBytes);
            done.run(Status.OK());
        } catch (IOException | RuntimeException e) {
            // This is not fatal. The log still has all entries, and another snapshot is taken when
            // enough new entries have accumulated.
            log.error("failed to write snapshot: error=\"{}\"", e.toString());
            done.run(new Status(RaftError.EINTERNAL, "failed to write snapshot: %s", e));
        }
    }

    @Override
    public boolean onSnapshotLoad(SnapshotReader reader) {
        RaftSnapshotStore.Reader saved = (RaftSnapshotStore.Reader) reader;
        try (InputStream state = saved.state()) {
            stateMachine.load(state);
            lastApplied = new AppliedEntry(
                    saved.load().getLastIncludedIndex(), saved.load().getLastIncludedTerm());
            snapshotPolicy.onSnapshotLoaded(saved.bytes());
            log.info("snapshot loaded: file={}", saved.getPath());
            return true;
        } catch (IOException | RuntimeException | OutOfMemoryError e) {
            onFatalError.accept("failed to load snapshot \"" + saved.getPath() + "\"", e);
            return false;
        }
    }

    /**
     * Marks this server as the leader. JRaft calls this method after applying the first entry of the new term, so all
     * entries of earlier terms have been applied. It calls the method again when a leadership transfer times out.
     */
    @Override
    public void onLeaderStart(long term) {
        log.debug("entering leader state: term={}", term);
        soleVoter = hasSingleVoter();
        stateMachine.onLeadershipAcquired(term);
        leadingTerm = term;
        if (term == lastWonTerm) {
            log.warn("leadership transfer timed out, resuming as leader: term={}", term);
            return;
        }
        lastWonTerm = term;
        log.info("leader election won: term={} reason=\"{}\"", term, electionReason);
        listener.electionWon();
    }

    /**
     * Returns whether this server is the leader and the only voter. JRaft's getter for the voters throws an exception
     * if this server has already lost leadership. That exception must be caught, or JRaft would permanently stop
     * applying log entries.
     */
    private boolean hasSingleVoter() {
        try {
            return voterCount.getAsInt() == 1;
        } catch (IllegalStateException noLongerLeader) {
            return false;
        }
    }

    @Override
    public void onLeaderStop(Status status) {
        leadingTerm = 0;
        stateMachine.onLeadershipLost();
        electionReason = switch (status.getRaftError()) {
            case ERAFTTIMEDOUT -> "a quorum did not respond to this leader in time";
            case ETRANSFERLEADERSHIP -> "this leader started a leadership transfer";
            default -> String.valueOf(status.getErrorMsg());
        };
        log.info("cluster leadership lost: reason=\"{}\"", electionReason);
    }

    @Override
    public void onStartFollowing(LeaderChangeContext context) {
        log.info(
                "following new leader: leader_raft_id={} term={}",
                context.getLeaderId().getIp(),
                context.getTerm());
    }

    @Override
    public void onStopFollowing(LeaderChangeContext context) {
        electionReason = reasonForLosingLeader(context.getStatus());
        log.debug(
                "stopped following leader: leader_raft_id={} term={} reason=\"{}\"",
                context.getLeaderId().getIp(),
                context.getTerm(),
                context.getStatus().getErrorMsg());
    }

    /**
     * Explains why a follower gave up its leader. JRaft uses one error code both for an election timeout and for a
     * leadership transfer, so only the message distinguishes them.
     */
    private static String reasonForLosingLeader(Status status) {
        String message = String.valueOf(status.getErrorMsg());
        if (message.startsWith("Lost connection from leader")) {
            return "the previous leader sent no heartbeat within the election timeout";
        }
        return status.getRaftError() == RaftError.ERAFTTIMEDOUT
                ? "the previous leader transferred leadership"
                : message;
    }

    @Override
    public void onConfigurationCommitted(Configuration committed) {
        soleVoter = committed.size() == 1;
        log.debug("Raft configuration committed: voters={} learners={}", committed.getPeers(), committed.getLearners());
    }

    @Override
    public void onError(RaftException e) {
        onFatalError.accept("Raft failed: " + e.getStatus(), e);
    }
}
