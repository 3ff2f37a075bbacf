package registry.server.raft;

import com.alipay.sofa.jraft.conf.Configuration;
import com.alipay.sofa.jraft.entity.PeerId;
import com.alipay.sofa.jraft.option.NodeOptions;
import com.alipay.sofa.jraft.option.RaftOptions;
import com.alipay.sofa.jraft.rpc.ProtobufMsgFactory;
import com.alipay.sofa.jraft.util.ThreadPoolsFactory;
import java.util.List;
import java.util.concurrent.SynchronousQueue;
import java.util.concurrent.ThreadPoolExecutor;
import java.util.concurrent.TimeUnit;
import registry.common.os.SignalHandler;
import registry.server.config.ServerConfig;

/** How the engine is set up. */
final class JraftOptions {
    static final String GROUP = "registry";

    /** Commands that may wait for the log. */
    static final int QUEUE = 4096;

    /**
     * How many entries a learner may be behind when it becomes a voter; the engine uses the same
     * value.
     */
    static final int CAUGHT_UP_ENTRIES = 1000;

    private static final int MIN_ELECTION_MILLIS = 300;
    private static final int MULTIPLIED_ELECTION_MILLIS = 100;
    private static final int HEARTBEATS_PER_TIMEOUT = 4;

    /**
     * Messages on their way to one peer besides the one that is sent, each of half a megabyte at
     * most unless one command is larger. What comes while they are is sent together, synced
     * together and answered once: more messages would cost more and bring nothing forward sooner.
     */
    private static final int INFLIGHT_MESSAGES = 2;

    static {
        // When the engine's node class is loaded it takes SIGUSR2, to write files into the working
        // directory. The JVM uses that signal for itself.
        try {
            Object before = SignalHandler.replace("USR2", null);
            Class.forName("com.alipay.sofa.jraft.core.NodeImpl");
            SignalHandler.replace("USR2", before);
        } catch (ReflectiveOperationException e) {
            throw new IllegalStateException("the Raft engine can't be loaded", e);
        }
        // The wire types, before the first message: what fails later is only logged by the engine's
        // threads.
        ProtobufMsgFactory.load();
        ThreadPoolsFactory.registerThreadPool(
                GROUP,
                new ThreadPoolExecutor(
                        0,
                        64,
                        10,
                        TimeUnit.SECONDS,
                        new SynchronousQueue<>(),
                        Thread.ofPlatform().daemon().name("raft-work-", 0).factory()));
    }

    private JraftOptions() {}

    /**
     * Loads what the engine shares between its nodes; to be called before the first one is made.
     */
    static void load() {}

    /** The time without a word of the leader after which a server stands for election. */
    static int electionMillis(ServerConfig config) {
        return Math.max(
                MIN_ELECTION_MILLIS,
                MULTIPLIED_ELECTION_MILLIS * config.options().raftMultiplier());
    }

    static NodeOptions of(
            String name,
            ServerConfig config,
            JraftServices parts,
            List<PeerId> founders,
            JraftStateMachine machine) {
        var options =
                new NodeOptions() {
                    /** After this time without a word the engine takes a leader for dead. */
                    @Override
                    public int getElectionTimeoutMs() {
                        return super.getElectionTimeoutMs() * RaftTimers.factor(name);
                    }
                };
        int electionMillis = electionMillis(config);
        options.setElectionTimeoutMs(electionMillis);
        options.setFsm(machine);
        options.setServiceFactory(parts);
        options.setLogUri("store");
        options.setRaftMetaUri("store");
        options.setSnapshotUri("snapshots");
        options.setSnapshotIntervalSecs(0);
        options.setCatchupMargin(CAUGHT_UP_ENTRIES);
        options.setDisableCli(true);
        options.setEnableMetrics(false);
        options.setRpcConnectTimeoutMs(100);
        options.setRpcProcessorThreadPoolSize(3);
        // A server that is already a member has the members in its log or snapshot, and ignores
        // these.
        options.setInitialConf(new Configuration(founders));
        RaftOptions raft = options.getRaftOptions();
        raft.setMaxElectionDelayMs(electionMillis / 2);
        raft.setElectionHeartbeatFactor(HEARTBEATS_PER_TIMEOUT);
        raft.setDisruptorBufferSize(QUEUE);
        raft.setApplyBatch(256);
        raft.setOpenStatistics(false);
        raft.setMaxByteCountPerRpc(1 << 20);
        // In flight to one peer must fit into a link's queue.
        raft.setMaxReplicatorInflightMsgs(INFLIGHT_MESSAGES);
        return options;
    }
}
