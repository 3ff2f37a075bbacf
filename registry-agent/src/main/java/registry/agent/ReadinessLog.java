package registry.agent;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import java.util.Optional;
import java.util.function.Supplier;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import org.slf4j.event.Level;
import registry.agent.local.SyncListener;

/**
 * The lines of Consul's log that test fixtures wait for. A fixture sends its first request as soon as it reads its
 * line, so no other message may contain these texts. "Wait for a log line" in docs/reference/test-cluster.md lists what
 * each line promises.
 *
 * <p>This class is thread-safe.
 */
final class ReadinessLog implements SyncListener {
    private static final Logger log = LoggerFactory.getLogger(ReadinessLog.class);

    /** A leader's node name and Raft term. The term is 0 on a client agent, which does not know it. */
    record Leader(String name, long term) {}

    private final String nodeName;
    private final boolean isServer;
    private final boolean isDevMode;
    private final Supplier<Optional<Leader>> usableLeader;

    @GuardedBy("this")
    private boolean isStarted;

    @GuardedBy("this")
    private boolean hasSyncResponse;

    @GuardedBy("this")
    private boolean isSyncUnlogged;

    @GuardedBy("this")
    private Optional<Leader> loggedLeader = Optional.empty();

    /**
     * Creates the log of one agent.
     *
     * @param usableLeader see {@link ClusterComponents#usableLeader}
     */
    ReadinessLog(String nodeName, boolean isServer, boolean isDevMode, Supplier<Optional<Leader>> usableLeader) {
        this.nodeName = nodeName;
        this.isServer = isServer;
        this.isDevMode = isDevMode;
        this.usableLeader = usableLeader;
    }

    /** Reports that the API is listening. */
    synchronized void onStarted() {
        // Consul 1.9 prints the first form at every log level, and later versions log the second.
        System.out.println("==> Consul agent running!");
        log.info("Consul agent running!");
        isStarted = true;
        update();
    }

    @Override
    public synchronized void onNodeSynced() {
        hasSyncResponse = true;
        isSyncUnlogged = true;
        update();
    }

    /** Releases the leader lines, because a fixture waits for them before it creates any token. */
    @Override
    public synchronized void onNodeRejected() {
        hasSyncResponse = true;
        update();
    }

    @Override
    public void onServiceSynced(String serviceId) {
        log.info("Synced service: service={}", serviceId);
    }

    /** Logs the lines that have become true. Call this whenever the leader may have changed. */
    synchronized void update() {
        Optional<Leader> leader = isStarted && hasSyncResponse ? usableLeader.get() : Optional.empty();
        if (leader.isEmpty()) {
            return;
        }
        if (!leader.equals(loggedLeader)) {
            loggedLeader = leader;
            logLeader(leader.get().name());
        }
        if (isSyncUnlogged) {
            isSyncUnlogged = false;
            logSync();
        }
    }

    private void logLeader(String leader) {
        // The package in a logger's name becomes the prefix of its lines.
        Logger roleLog =
                LoggerFactory.getLogger("registry.agent." + (isServer ? "server" : "client") + ".ReadinessLog");
        if (leader.equals(nodeName)) {
            roleLog.info("cluster leadership acquired");
        }
        // The field has the form of Consul 1.6. A second line would look like a second election.
        roleLog.info("New leader elected: payload={} legacy=\"consul: New leader elected: {}\"", leader, leader);
    }

    private void logSync() {
        log.info("Synced node info");
        if (isServer) {
            log.info("Synced service 'consul'");
        }
        // Consul logs this line twice, and a fixture may wait for both. With -dev, it also
        // appears if the fixture changes the log level from DEBUG to INFO.
        for (int i = 0; i < 2; i++) {
            log.atLevel(isDevMode ? Level.INFO : Level.DEBUG).log("Node info in sync");
        }
    }
}
