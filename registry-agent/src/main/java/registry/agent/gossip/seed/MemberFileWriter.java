package registry.agent.gossip.seed;

import static java.util.concurrent.TimeUnit.MILLISECONDS;

import java.io.IOException;
import java.util.List;
import java.util.UUID;
import java.util.concurrent.ScheduledThreadPoolExecutor;
import java.util.concurrent.ThreadPoolExecutor;
import java.util.concurrent.atomic.AtomicBoolean;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import registry.agent.gossip.member.MemberRecord;
import registry.agent.gossip.member.MemberTable;
import registry.common.os.DurableFiles;
import registry.rpc.encryption.Keyring;
import registry.rpc.membership.MembershipView.State;

/**
 * Saves the addresses of the live members after the member table has changed, so that the agent
 * finds its cluster again after a restart. The file is written on a separate thread, because the
 * disk may stall. This class is thread-safe.
 */
public final class MemberFileWriter implements AutoCloseable {
    private static final Logger log = LoggerFactory.getLogger(MemberFileWriter.class);

    /**
     * The delay between a change and the write, per member. A small cluster saves its members after
     * about a second. A large cluster changes more often and depends less on any one address, so it
     * combines more changes into one write.
     */
    private static final long DELAY_PER_MEMBER_MILLIS = 100;

    /**
     * The minimum delay. If this node loses its network, its neighbors time out within this period
     * of each other. A shorter delay would save a list with only some of them.
     */
    private static final long MIN_DELAY_MILLIS = 1_200;

    private static final long MAX_DELAY_MILLIS = 8_000;
    private static final long THREAD_IDLE_TIMEOUT_MILLIS = 30_000;

    private final UUID localProcess;
    private final MemberTable table;
    private final RetryJoin seeds;
    private final Keyring keyring;
    private final AtomicBoolean isScheduled = new AtomicBoolean();
    private final ScheduledThreadPoolExecutor executor =
            new ScheduledThreadPoolExecutor(
                    1,
                    Thread.ofPlatform().daemon().name("gossip-member-file").factory(),
                    new ThreadPoolExecutor.DiscardPolicy());

    public MemberFileWriter(
            UUID localProcess, MemberTable table, RetryJoin seeds, Keyring keyring) {
        this.localProcess = localProcess;
        this.table = table;
        this.seeds = seeds;
        this.keyring = keyring;
        executor.setKeepAliveTime(THREAD_IDLE_TIMEOUT_MILLIS, MILLISECONDS);
        executor.allowCoreThreadTimeOut(true);
    }

    /** Schedules a write unless one is already scheduled. Does not block. */
    public void onChange() {
        scheduleSave(
                Math.clamp(
                        DELAY_PER_MEMBER_MILLIS * table.peers().size(),
                        MIN_DELAY_MILLIS,
                        MAX_DELAY_MILLIS));
    }

    private void scheduleSave(long delayMillis) {
        if (isScheduled.compareAndSet(false, true)) {
            executor.schedule(this::save, delayMillis, MILLISECONDS);
        }
    }

    /**
     * Saves the members, unless this node is not alive or knows no other live member. The previous
     * list is more useful than an empty one.
     */
    private void save() {
        isScheduled.set(false);
        List<MemberRecord> others = table.liveExcept(localProcess);
        if (others.isEmpty()
                || table.findByProcess(localProcess)
                        .filter(self -> self.state() == State.ALIVE)
                        .isEmpty()) {
            return;
        }
        if (seeds.remember(others)) {
            seeds.write();
        }
        confirmKeyring();
    }

    /**
     * Confirms a provisional keyring. A keyring is provisional until this node has joined other
     * members, which proves that they accept its key.
     */
    private void confirmKeyring() {
        try {
            keyring.confirm();
        } catch (IOException e) {
            log.warn(
                    "failed to delete serf/local.keyring.provisional; while this file exists, a "
                            + "restart replaces the saved gossip key with the value of encrypt: "
                            + "error=\"{}\"",
                    DurableFiles.explain(e));
            scheduleSave(MAX_DELAY_MILLIS);
        }
    }

    @Override
    public void close() {
        executor.shutdownNow();
    }
}
