package registry.server.raft;

import com.alipay.sofa.jraft.Closure;
import com.alipay.sofa.jraft.Iterator;
import com.alipay.sofa.jraft.Status;
import com.alipay.sofa.jraft.conf.Configuration;
import com.alipay.sofa.jraft.core.StateMachineAdapter;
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
 * Passes committed commands to the {@link StateMachine} on the engine's thread for it. A failure of
 * the state machine is fatal: the next command would build on a state that the other servers do not
 * have.
 */
final class JraftStateMachine extends StateMachineAdapter {
    private static final Logger LOG = LoggerFactory.getLogger(JraftStateMachine.class);

    private final StateMachine stateMachine;
    private final Executor snapshotWriter;
    private final SnapshotPolicy snapshotPolicy;
    private final IntSupplier voters;
    private final BiConsumer<String, Throwable> fatal;
    private final RaftListener listener;
    private volatile long leadingTerm;
    private volatile long appliedIndex;
    private volatile boolean soleVoter;

    /**
     * @param voters how many voters there are now; asked while this server leads
     * @param fatal stops this server, which can't continue and must not answer
     */
    JraftStateMachine(
            StateMachine stateMachine,
            Executor snapshotWriter,
            SnapshotPolicy snapshotPolicy,
            IntSupplier voters,
            BiConsumer<String, Throwable> fatal,
            RaftListener listener) {
        this.stateMachine = stateMachine;
        this.snapshotWriter = snapshotWriter;
        this.snapshotPolicy = snapshotPolicy;
        this.voters = voters;
        this.fatal = fatal;
        this.listener = listener;
    }

    /** The term in which this server leads and has applied an entry of it; 0 when it does not. */
    long leadingTerm() {
        return leadingTerm;
    }

    /** Index of the last applied command; the engine itself reports it a little later. */
    long appliedIndex() {
        return appliedIndex;
    }

    /**
     * True when no other server has a vote. It follows a change as soon as the change is committed
     * in its joint form; until then no other server can be elected without this one.
     */
    boolean isSoleVoter() {
        return soleVoter;
    }

    @Override
    public void onApply(Iterator entries) {
        long committed = System.nanoTime();
        while (entries.hasNext()) {
            byte[] command = ByteArrays.rest(entries.getData().duplicate());
            Object result;
            try {
                result = stateMachine.apply(entries.getIndex(), command);
            } catch (RuntimeException | Error e) {
                fatal.accept("command " + entries.getIndex() + " can't be applied", e);
                throw e;
            }
            snapshotPolicy.applied(command.length);
            appliedIndex = entries.getIndex();
            if (entries.done() instanceof Proposal proposal) {
                listener.committed(committed - proposal.begun());
                proposal.applied(result);
            }
            entries.next();
        }
        stateMachine.applied();
        snapshotPolicy.look();
    }

    @Override
    public void onSnapshotSave(SnapshotWriter writer, Closure done) {
        StateMachine.Snapshot state = stateMachine.snapshot();
        long covered = snapshotPolicy.bytesSinceSnapshot();
        snapshotWriter.execute(() -> save((RaftSnapshotStore.Writer) writer, state, covered, done));
    }

    private void save(
            RaftSnapshotStore.Writer writer,
            StateMachine.Snapshot state,
            long covered,
            Closure done) {
        snapshotPolicy.begun(covered);
        try {
            snapshotPolicy.written(writer.write(state));
            done.run(Status.OK());
        } catch (IOException | RuntimeException e) {
            // Not fatal: the log has everything, and the next snapshot is due after as many bytes.
            LOG.error("writing a snapshot failed: error=\"{}\"", e.toString());
            done.run(new Status(RaftError.EINTERNAL, "writing a snapshot failed: %s", e));
        }
    }

    @Override
    public boolean onSnapshotLoad(SnapshotReader reader) {
        RaftSnapshotStore.Reader saved = (RaftSnapshotStore.Reader) reader;
        try (InputStream state = saved.state()) {
            stateMachine.load(state);
            snapshotPolicy.loaded(saved.bytes());
            LOG.info("snapshot loaded: file={}", saved.getPath());
            return true;
        } catch (IOException | RuntimeException | OutOfMemoryError e) {
            fatal.accept("the snapshot \"" + saved.getPath() + "\" can't be loaded", e);
            return false;
        }
    }

    /**
     * The engine calls this when the first entry of the term was applied: an entry of its own, so
     * all before are applied.
     */
    @Override
    public void onLeaderStart(long term) {
        soleVoter = nobodyElseVotes();
        stateMachine.leading(term);
        leadingTerm = term;
        LOG.info("cluster leadership acquired: term={}", term);
        listener.electionWon();
    }

    /**
     * The engine throws when the server has lost the leadership since. An exception here would end
     * the processing of the log for good.
     */
    private boolean nobodyElseVotes() {
        try {
            return voters.getAsInt() == 1;
        } catch (IllegalStateException deposed) {
            return false;
        }
    }

    @Override
    public void onLeaderStop(Status status) {
        leadingTerm = 0;
        stateMachine.following();
        LOG.info("cluster leadership lost");
    }

    @Override
    public void onConfigurationCommitted(Configuration committed) {
        soleVoter = committed.size() == 1;
    }

    @Override
    public void onError(RaftException e) {
        fatal.accept("the Raft engine failed: " + e.getStatus(), e);
    }
}
