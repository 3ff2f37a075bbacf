package registry.agent.gossip.seed;

import java.io.IOException;
import java.time.Duration;
import java.util.List;
import java.util.UUID;
import java.util.concurrent.atomic.AtomicBoolean;
import registry.agent.gossip.member.MemberRecord;
import registry.agent.gossip.member.MemberTable;
import registry.common.encryption.Keyring;
import registry.common.identity.MembershipView.State;
import registry.common.os.BackgroundWriter;
import registry.common.os.DurableFiles;
import registry.common.task.Clock;

/**
 * Saves the addresses of the live members after the member table has changed, so that the agent finds its cluster again
 * after a restart. This class is thread-safe.
 */
public final class MemberFileWriter implements AutoCloseable {
    /**
     * The delay between a change and the write, per member. A small cluster saves its members after about a second. A
     * large cluster changes more often and depends less on any one address, so it combines more changes into one write.
     */
    private static final long DELAY_PER_MEMBER_MILLIS = 100;

    /**
     * The minimum delay. If this node loses its network, its neighbors time out within this period of each other. A
     * shorter delay would save a list with only some of them.
     */
    private static final long MIN_DELAY_MILLIS = 1_200;

    private static final long MAX_DELAY_MILLIS = 8_000;

    private final UUID localProcess;
    private final MemberTable table;
    private final RetryJoin seeds;
    private final Keyring keyring;
    private final Clock clock;
    private final BackgroundWriter writer;
    private final AtomicBoolean isScheduled = new AtomicBoolean();
    private boolean isFileOutdated;

    public MemberFileWriter(UUID localProcess, MemberTable table, RetryJoin seeds, Keyring keyring, Clock clock) {
        this.localProcess = localProcess;
        this.table = table;
        this.seeds = seeds;
        this.keyring = keyring;
        this.clock = clock;
        writer = new BackgroundWriter("gossip-member-file", clock, this::saveAndConfirmKeyring);
    }

    /** Schedules a write unless one is already scheduled. Does not block. */
    public void onChange() {
        if (isScheduled.compareAndSet(false, true)) {
            long delayMillis = DELAY_PER_MEMBER_MILLIS * table.peers().size();
            delayMillis = Math.clamp(delayMillis, MIN_DELAY_MILLIS, MAX_DELAY_MILLIS);
            clock.after(Duration.ofMillis(delayMillis), this::requestWrite);
        }
    }

    private void requestWrite() {
        isScheduled.set(false);
        writer.request();
    }

    /**
     * Does nothing if this node is not alive or knows no other live member. The previous list is more useful than an
     * empty one.
     */
    private void saveAndConfirmKeyring() throws IOException {
        List<MemberRecord> others = table.liveExcept(localProcess);
        if (others.isEmpty()
                || table.findByProcess(localProcess)
                        .filter(self -> self.state() == State.ALIVE)
                        .isEmpty()) {
            return;
        }
        isFileOutdated |= seeds.remember(others);
        try {
            if (isFileOutdated) {
                seeds.write();
                isFileOutdated = false;
            }
        } finally {
            confirmKeyring();
        }
    }

    /**
     * Confirms a provisional keyring. A keyring is provisional until this node has joined other members, which proves
     * that they accept its key.
     */
    private void confirmKeyring() throws IOException {
        try {
            keyring.confirm();
        } catch (IOException e) {
            throw new IOException(
                    "failed to delete serf/local.keyring.provisional; while this file exists, a "
                            + "restart replaces the saved gossip key with the value of encrypt: "
                            + DurableFiles.explain(e),
                    e);
        }
    }

    @Override
    public void close() {
        writer.close();
    }
}
