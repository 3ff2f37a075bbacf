package registry.server.raft;

import com.alipay.sofa.jraft.entity.PeerId;
import com.alipay.sofa.jraft.option.RaftMetaStorageOptions;
import com.alipay.sofa.jraft.storage.RaftMetaStorage;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import registry.common.util.ByteArrays;
import registry.server.storage.NodeStore;

/**
 * The current term and vote of this server, which are synced to disk before any other server learns of them. They are
 * stored as one row in the {@code meta} column family: the term (8 bytes), followed by the candidate that received the
 * vote, if any. JRaft holds its node lock while it writes them.
 */
final class HardState implements RaftMetaStorage {
    private static final Logger log = LoggerFactory.getLogger(HardState.class);
    private static final byte[] KEY = "ballot".getBytes(StandardCharsets.UTF_8);

    private final NodeStore store;
    private volatile long term;
    private volatile long termStartNanos = System.nanoTime();
    private volatile PeerId vote = PeerId.emptyPeer();
    private volatile Runnable onTerm = () -> {};
    private volatile Consumer<PeerId> onVote = _ -> {};

    HardState(NodeStore store) {
        this.store = store;
        byte[] saved = store.get(NodeStore.META, KEY);
        if (saved != null) {
            read(ByteBuffer.wrap(saved));
        }
    }

    private void read(ByteBuffer saved) {
        term = saved.getLong();
        String name = StandardCharsets.UTF_8.decode(saved).toString();
        PeerId peer = new PeerId();
        if (!name.isEmpty() && !peer.parse(name)) {
            throw new IllegalStateException(
                    "failed to parse the stored Raft vote: invalid candidate ID \"" + name + "\" in term " + term);
        }
        vote = peer;
    }

    /** Sets the listener that runs when this server enters a new term. */
    void onTerm(Runnable listener) {
        onTerm = listener;
    }

    /** Sets the listener that runs when this server has voted. It receives the candidate. */
    void onVote(Consumer<PeerId> listener) {
        onVote = listener;
    }

    @Override
    public boolean init(RaftMetaStorageOptions options) {
        return true;
    }

    /** Does nothing, because the {@link NodeStore} is closed by its owner. */
    @Override
    public void shutdown() {}

    @Override
    public boolean setTerm(long newTerm) {
        return setTermAndVotedFor(newTerm, vote);
    }

    @Override
    public long getTerm() {
        return term;
    }

    /** Returns the time since the current term started, or since this server started if that was later. */
    long millisInTerm() {
        return TimeUnit.NANOSECONDS.toMillis(System.nanoTime() - termStartNanos);
    }

    @Override
    public boolean setVotedFor(PeerId peer) {
        return setTermAndVotedFor(term, peer);
    }

    @Override
    public PeerId getVotedFor() {
        return vote;
    }

    @Override
    public boolean setTermAndVotedFor(long newTerm, PeerId peer) {
        byte[] name = peer.isEmpty() ? new byte[0] : peer.toString().getBytes(StandardCharsets.UTF_8);
        store.put(NodeStore.META, KEY, ByteArrays.of(newTerm, name), true);
        boolean isNewTerm = newTerm > term;
        term = newTerm;
        vote = peer.copy();
        if (isNewTerm) {
            termStartNanos = System.nanoTime();
            log.debug("entering new term: term={}", newTerm);
            onTerm.run();
        }
        if (!peer.isEmpty()) {
            log.debug("vote recorded: term={} candidate={}", newTerm, peer.getIp());
            onVote.accept(peer);
        }
        return true;
    }
}
