package registry.server.raft;

import com.alipay.sofa.jraft.conf.Configuration;
import com.alipay.sofa.jraft.core.NodeImpl;
import com.alipay.sofa.jraft.entity.PeerId;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.Nullable;

/**
 * A JRaft node whose leader and configuration can be read while its disk hangs.
 *
 * <p>JRaft holds the node's write lock while it syncs a new term or vote, and its getters wait for
 * that lock. Every request looks up the leader, so a server with a hung disk could otherwise not
 * even forward the results of its own health checks after an election.
 */
final class RaftNode extends NodeImpl {
    private static final long LOCK_TIMEOUT_MILLIS = 1_000;

    /** Whether the last attempt to take the lock failed. Later attempts then do not wait. */
    private volatile boolean stalled;

    private volatile @Nullable Configuration lastConfiguration;

    RaftNode(String group, PeerId self) {
        super(group, self);
    }

    /** Returns the leader, or null if there is none or this node is stalled. */
    @Nullable PeerId knownLeader() {
        if (!tryReadLock()) {
            return null;
        }
        try {
            return getLeaderId();
        } finally {
            readLock.unlock();
        }
    }

    /** Returns the configuration. While this node is stalled, it is the last one that was read. */
    @Nullable Configuration knownConfiguration() {
        if (!tryReadLock()) {
            return lastConfiguration;
        }
        try {
            Configuration current = getCurrentConf();
            lastConfiguration = current;
            return current;
        } finally {
            readLock.unlock();
        }
    }

    private boolean tryReadLock() {
        try {
            boolean locked =
                    readLock.tryLock(stalled ? 0 : LOCK_TIMEOUT_MILLIS, TimeUnit.MILLISECONDS);
            if (stalled == locked) {
                stalled = !locked;
            }
            return locked;
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            return readLock.tryLock();
        }
    }
}
