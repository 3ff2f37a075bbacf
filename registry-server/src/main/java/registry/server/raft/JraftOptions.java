package registry.server.raft;

import com.alipay.sofa.jraft.conf.Configuration;
import com.alipay.sofa.jraft.entity.PeerId;
import com.alipay.sofa.jraft.option.NodeOptions;
import com.alipay.sofa.jraft.option.RaftOptions;
import com.alipay.sofa.jraft.rpc.ProtobufMsgFactory;
import com.alipay.sofa.jraft.util.ThreadPoolsFactory;
import java.time.Duration;
import java.util.List;
import registry.common.os.SignalHandler;
import registry.common.task.PlatformThreadPool;
import registry.server.config.ServerConfig;

/** The configuration of JRaft. */
final class JraftOptions {
    static final String GROUP = "registry";

    /** The maximum number of commands that are proposed but not yet applied. */
    static final int MAX_PENDING_COMMANDS = 4096;

    /**
     * The maximum number of entries by which a learner may trail the leader when it is promoted. This value is also
     * passed to JRaft as its {@code catchupMargin} option.
     */
    static final int CATCH_UP_MARGIN_ENTRIES = 1000;

    /**
     * The interval does not grow with the election timeout, because autopilot reports a server as unhealthy after 200
     * ms without contact.
     */
    private static final int HEARTBEAT_INTERVAL_MILLIS = 125;

    private static final int MIN_HEARTBEATS_PER_TIMEOUT = 4;

    /**
     * The maximum number of pipelined AppendEntries requests per peer, not counting the one being sent. When this limit
     * is reached, new commands accumulate and are then sent together, in requests of up to about 512 KiB. Each of those
     * requests needs only one fsync and one response. A higher limit would reduce this batching without reducing
     * latency.
     */
    private static final int MAX_INFLIGHT_MESSAGES = 2;

    static {
        // Loading NodeImpl installs a SIGUSR2 handler that dumps files into the working directory.
        // The JVM uses that signal internally, so restore the previous handler.
        try {
            Object previousHandler = SignalHandler.replace("USR2", null);
            Class.forName("com.alipay.sofa.jraft.core.NodeImpl");
            SignalHandler.replace("USR2", previousHandler);
        } catch (ReflectiveOperationException e) {
            throw new IllegalStateException("failed to load JRaft", e);
        }
        // Load the protobuf message types now. If they were loaded later on a JRaft thread, a
        // failure would only be logged.
        ProtobufMsgFactory.load();
        ThreadPoolsFactory.registerThreadPool(
                GROUP, new PlatformThreadPool("raft-work", Duration.ofSeconds(10), /* maxThreads= */ 64));
    }

    private JraftOptions() {}

    /**
     * Triggers the static initializer, which sets up JRaft's global state. Call this before creating the first node.
     */
    static void load() {}

    static NodeOptions of(
            String name,
            ServerConfig config,
            JraftServices services,
            List<PeerId> initialVoters,
            JraftStateMachine machine) {
        var options = new NodeOptions() {
            // Returns the election timeout including the current backoff.
            @Override
            public int getElectionTimeoutMs() {
                return super.getElectionTimeoutMs() * RaftTimers.factor(name);
            }
        };
        int timeoutMillis = config.options().electionTimeoutMillis();
        options.setElectionTimeoutMs(timeoutMillis);
        options.setFsm(machine);
        options.setServiceFactory(services);
        options.setLogUri("store");
        options.setRaftMetaUri("store");
        options.setSnapshotUri("snapshots");
        options.setSnapshotIntervalSecs(0);
        options.setCatchupMargin(CATCH_UP_MARGIN_ENTRIES);
        options.setDisableCli(true);
        options.setEnableMetrics(false);
        options.setRpcConnectTimeoutMs(100);
        options.setRpcProcessorThreadPoolSize(3);
        // JRaft ignores the initial configuration if the log or a snapshot already contains one.
        options.setInitialConf(new Configuration(initialVoters));
        RaftOptions raft = options.getRaftOptions();
        raft.setMaxElectionDelayMs(timeoutMillis / 2);
        raft.setElectionHeartbeatFactor(
                Math.max(MIN_HEARTBEATS_PER_TIMEOUT, timeoutMillis / HEARTBEAT_INTERVAL_MILLIS));
        raft.setDisruptorBufferSize(MAX_PENDING_COMMANDS);
        raft.setApplyBatch(256);
        raft.setOpenStatistics(false);
        raft.setMaxByteCountPerRpc(1 << 20);
        // The in-flight requests to a peer must fit into the connection's send queue.
        raft.setMaxReplicatorInflightMsgs(MAX_INFLIGHT_MESSAGES);
        return options;
    }
}
