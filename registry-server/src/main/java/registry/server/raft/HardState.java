package registry.server.raft;

import com.alipay.sofa.jraft.entity.PeerId;
import com.alipay.sofa.jraft.option.RaftMetaStorageOptions;
import com.alipay.sofa.jraft.storage.RaftMetaStorage;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.util.concurrent.TimeUnit;
import registry.common.util.ByteArrays;
import registry.server.storage.NodeStore;

/**
 * Term and vote of this server, on disk before any other server learns them. One row in family
 * META: the term (8 bytes) and the candidate it voted for, if any. The engine writes it while it
 * holds its lock.
 */
final class HardState implements RaftMetaStorage {
    private static final byte[] KEY = "ballot".getBytes(StandardCharsets.UTF_8);

    private final NodeStore store;
    private volatile long term;
    private volatile long termBegun = System.nanoTime();
    private volatile PeerId vote = PeerId.emptyPeer();
    private volatile Runnable onTerm = () -> {};
    private volatile Runnable onElection = () -> {};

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
                    "the vote \"" + name + "\" of term " + term + " can't be read");
        }
        vote = peer;
    }

    /** Runs {@code begun} whenever a term has begun, for which some server is a candidate. */
    void onTerm(Runnable begun) {
        onTerm = begun;
    }

    /** Runs {@code started} whenever this server has become a candidate. */
    void onElection(Runnable started) {
        onElection = started;
    }

    @Override
    public boolean init(RaftMetaStorageOptions options) {
        return true;
    }

    /** The store belongs to the node, which closes it. */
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

    /** Time since the present term began, or since the start of this server if that is later. */
    long millisInTerm() {
        return TimeUnit.NANOSECONDS.toMillis(System.nanoTime() - termBegun);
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
        byte[] name =
                peer.isEmpty() ? new byte[0] : peer.toString().getBytes(StandardCharsets.UTF_8);
        store.put(NodeStore.META, KEY, ByteArrays.of(newTerm, name), true);
        // The engine stores a new term before it votes for another server in it.
        boolean isNew = newTerm > term;
        term = newTerm;
        vote = peer.copy();
        if (isNew) {
            termBegun = System.nanoTime();
            onTerm.run();
        }
        if (isNew && !peer.isEmpty()) {
            onElection.run();
        }
        return true;
    }
}
