package registry.server.raft;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.LocalDateTime;
import java.time.ZoneOffset;
import java.time.format.DateTimeFormatter;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.UUID;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import registry.api.json.Json;
import registry.common.identity.ClusterNotes;
import registry.common.os.DurableFiles;
import registry.common.os.HeapMonitor;
import registry.common.os.PrivateFiles;
import registry.server.storage.DamagedDatabaseException;
import registry.server.storage.NodeStore;
import registry.server.storage.RowBackups;

/**
 * The durable Raft state of a server: the log, the {@link HardState}, the snapshots, and the cluster membership data in
 * the {@code meta} column family.
 *
 * <p>The Raft ID is random, and is generated together with the log. A server whose disk was wiped therefore returns as
 * a different Raft peer and cannot vote twice in a term. The node ID is stored with the Raft ID, so that a cloned disk
 * is recognized. The cluster ID keeps separate clusters from merging.
 */
public final class RaftStorage {
    private static final Logger log = LoggerFactory.getLogger(RaftStorage.class);

    private static final String RAFT_ID = "raft_id";
    private static final String OWNER = "node_id";
    private static final String CLUSTER_ID = "cluster_id";
    private static final String INITIAL_VOTERS = "founders";
    private static final String PROVISIONAL = "provisional";
    private static final String NOTES = "notes";

    /** The key of a row that is empty if this server is its cluster's only Raft peer. */
    private static final String HAS_PEERS = "has_peers";

    /** The file that keeps a server from starting, relative to the data directory. */
    private static final String DIVERGED = "raft/diverged";

    private static final int FATAL_ERROR_EXIT_CODE = 4;

    private static final DateTimeFormatter TIMESTAMP = DateTimeFormatter.ofPattern("yyyyMMdd-HHmmss-SSS");

    private final NodeStore store;
    private final Path dataDir;
    private final String nodeId;
    private final RaftLog raftLog;
    private final HardState hardState;
    private final RaftSnapshotStore snapshots;
    private volatile String raftId = "";
    private volatile String owner = "";
    private volatile String clusterId = "";
    private volatile List<String> initialVoters = List.of();
    private volatile boolean provisional;

    /**
     * Opens the log and the newest valid snapshot. If this server has no Raft ID yet, generates one and syncs it to
     * disk before returning. The ID must be durable because other servers may use it to bootstrap a cluster. A server
     * without Raft data also gets a new ID if its node ID has changed.
     *
     * @param store the database, which the caller remains responsible for closing
     * @throws DamagedDatabaseException if log entries, a required snapshot or the Raft ID are missing
     * @throws IOException if {@link #markDiverged} was called and no operator has intervened
     */
    public RaftStorage(NodeStore store, Path dataDir, String nodeId) throws IOException {
        this.store = store;
        this.dataDir = dataDir;
        this.nodeId = nodeId;
        if (Files.exists(dataDir.resolve(DIVERGED))) {
            throw new IOException(
                    divergedMessage(Files.readString(dataDir.resolve(DIVERGED)).strip()));
        }
        this.raftLog = new RaftLog(store);
        loadMeta();
        if (raftId.isEmpty() && !raftLog.isEmpty()) {
            throw new DamagedDatabaseException("found a Raft log, but the server's Raft ID is missing");
        }
        Path directory = dataDir.resolve(RaftSnapshotStore.DIRECTORY);
        this.snapshots = RaftSnapshotStore.open(directory, raftLog, this::raftId, raftId.isEmpty());
        this.hardState = new HardState(store);
        if (raftId.isEmpty() || owner.isEmpty()) {
            writeMeta(Map.of(RAFT_ID, raftId.isEmpty() ? newRaftId() : raftId, OWNER, nodeId));
        } else if (!owner.equals(nodeId) && !hasHistory()) {
            writeMeta(newInstallation("", ClusterNotes.NONE));
        }
    }

    private void loadMeta() {
        raftId = readMeta(RAFT_ID);
        owner = readMeta(OWNER);
        clusterId = readMeta(CLUSTER_ID);
        String list = readMeta(INITIAL_VOTERS);
        initialVoters = list.isEmpty() ? List.of() : List.of(list.split(","));
        provisional = !readMeta(PROVISIONAL).isEmpty();
    }

    private void writeMeta(Map<String, String> rows) {
        raftLog.writeMeta(rows);
        loadMeta();
    }

    /** Returns the metadata rows of a server that enters a cluster under a new Raft ID. */
    private Map<String, String> newInstallation(String cluster, ClusterNotes notes) {
        return Map.of(
                RAFT_ID,
                newRaftId(),
                OWNER,
                nodeId,
                CLUSTER_ID,
                cluster,
                INITIAL_VOTERS,
                "",
                PROVISIONAL,
                "",
                NOTES,
                new String(Json.write(notes), UTF_8));
    }

    /** Returns the value of a metadata row, or an empty string if the row does not exist. */
    private String readMeta(String key) {
        byte[] value = store.get(NodeStore.META, key.getBytes(UTF_8));
        return value == null ? "" : new String(value, UTF_8);
    }

    private void backUpRow(String key, String value) {
        store.backups().put(NodeStore.META, key.getBytes(UTF_8), value.getBytes(UTF_8));
    }

    private static Optional<String> findBackup(List<RowBackups.Row> backups, String key) {
        return backups.stream()
                .filter(row -> row.family().equals(NodeStore.META))
                .filter(row -> new String(row.key(), UTF_8).equals(key))
                .map(row -> new String(row.value(), UTF_8))
                .findFirst();
    }

    private static String newRaftId() {
        return UUID.randomUUID().toString().replace("-", "");
    }

    /**
     * Returns the cluster ID that is stored in the given backup rows, or empty if there is none. Used when the database
     * itself is damaged.
     */
    public static Optional<String> clusterId(List<RowBackups.Row> backups) {
        return findBackup(backups, CLUSTER_ID).filter(id -> !id.isEmpty());
    }

    /**
     * Returns whether the given backup rows record that the server has Raft peers, or empty if that was never backed
     * up. Used when the database itself is damaged.
     */
    public static Optional<Boolean> hasPeers(List<RowBackups.Row> backups) {
        return findBackup(backups, HAS_PEERS).map(value -> !value.isEmpty());
    }

    public String raftId() {
        return raftId;
    }

    /** Returns the node ID under which the Raft data was written. */
    public String owner() {
        return owner;
    }

    /**
     * Returns the ID of the cluster that this server belongs to or has voted to bootstrap, or an empty string if there
     * is none.
     */
    public String clusterId() {
        return clusterId;
    }

    /**
     * Returns the Raft IDs of the initial voters named in this server's bootstrap vote. The list is empty if this
     * server did not take part in bootstrapping its current cluster, or has {@linkplain #forgetBootstrapVote forgotten}
     * the vote.
     */
    public List<String> initialVoters() {
        return initialVoters;
    }

    /**
     * Returns whether this server has log entries or a snapshot. If so, JRaft takes its configuration from that data
     * instead of from the initial voters.
     */
    public boolean hasHistory() {
        return !raftLog.isEmpty() || snapshots.newest() != null;
    }

    /** Returns whether this server has Raft data and is known to have other Raft peers. */
    public boolean hasPeers() {
        return hasHistory() && !readMeta(HAS_PEERS).isEmpty();
    }

    /** Returns the index of the last log entry on disk. */
    public long lastIndex() {
        return raftLog.getLastLogIndex();
    }

    /**
     * Durably assigns this server to a cluster. A cluster with a single initial voter starts as
     * {@linkplain #isProvisional provisional}.
     *
     * @param voters the Raft IDs of the initial voters, or an empty list when joining an existing cluster
     */
    public void bind(String cluster, List<String> voters) {
        writeMeta(Map.of(
                CLUSTER_ID,
                cluster,
                INITIAL_VOTERS,
                String.join(",", voters),
                PROVISIONAL,
                voters.size() == 1 ? "true" : ""));
        backUpRow(CLUSTER_ID, cluster);
    }

    /** Durably deletes the bootstrap vote. The server stays in its cluster, which is no longer provisional. */
    public void forgetBootstrapVote() {
        bind(clusterId, List.of());
    }

    /** Returns whether this server has bootstrapped alone and {@link #confirm} was never called. */
    public boolean isProvisional() {
        return provisional;
    }

    /** Durably records that this server's cluster must never be abandoned. */
    public void confirm() {
        writeMeta(Map.of(PROVISIONAL, ""));
    }

    /** Reads the stored notes. */
    public ClusterNotes notes() {
        String json = readMeta(NOTES);
        return json.isEmpty() ? ClusterNotes.NONE : Json.read(json.getBytes(UTF_8), ClusterNotes.class);
    }

    /**
     * Durably stores the notes. Also backs up the cluster ID and {@code hasPeers} outside the database, for use if the
     * database is damaged.
     */
    public void saveNotes(ClusterNotes notes, boolean hasPeers) {
        String peers = hasPeers ? "true" : "";
        raftLog.writeMeta(Map.of(NOTES, new String(Json.write(notes), UTF_8), HAS_PEERS, peers));
        backUpRow(HAS_PEERS, peers);
        backUpRow(CLUSTER_ID, clusterId);
        store.backups().sync();
    }

    /**
     * Atomically makes this server the only voter of a new cluster, under a new Raft ID. The server keeps its state and
     * all log entries, including uncommitted ones. JRaft must not be running.
     */
    public void recoverAsSoleVoter(String cluster, ClusterNotes notes) {
        Map<String, String> rows = newInstallation(cluster, notes);
        raftLog.appendSoleVoterConfiguration(rows.getOrDefault(RAFT_ID, ""), hardState.getTerm(), rows);
        loadMeta();
        saveNotes(notes, false);
    }

    /**
     * Moves the Raft data into a new subdirectory, and makes this an empty server of a cluster with a new Raft ID. The
     * term is kept, so that it never decreases within a process. JRaft must not be running.
     *
     * @return the subdirectory, which is a data directory of its own
     */
    public Path setAside(String cluster) throws IOException {
        Path archive = dataDir.resolve("set-aside-" + TIMESTAMP.format(LocalDateTime.now(ZoneOffset.UTC)));
        store.copyTo(archive);
        // Move the snapshots first. After a crash, a snapshot without its log would count as data
        // of the new cluster, whereas a log without its snapshot is detected as damage.
        snapshots.moveTo(archive);
        raftLog.clear(newInstallation(cluster, ClusterNotes.NONE));
        loadMeta();
        saveNotes(ClusterNotes.NONE, true);
        return archive;
    }

    /**
     * Keeps this server from starting again, because the leader's log conflicts with its state.
     *
     * @return the message for the operator
     */
    String markDiverged(String conflict) {
        try {
            PrivateFiles.createDirectory(dataDir.resolve("raft"));
            DurableFiles.replace(dataDir.resolve(DIVERGED), (conflict + "\n").getBytes(UTF_8));
        } catch (IOException e) {
            log.error("failed to record the log conflict: error=\"{}\"", DurableFiles.explain(e));
        }
        return divergedMessage(conflict);
    }

    private String divergedMessage(String conflict) {
        return ("this server has applied writes that conflict with the leader's log: %s. A "
                        + "server's disk was probably copied or rolled back, so the cluster has two "
                        + "histories. Keep %s, which may hold the only copy of these writes, and follow "
                        + "\"Choose between two histories\" in docs/guides/outage-recovery.md. This "
                        + "server does not start while %s exists")
                .formatted(conflict, dataDir, dataDir.resolve(DIVERGED));
    }

    /** Stops the process immediately after an unrecoverable error, and reports the reason and cause to the operator. */
    public void halt(String reason, Throwable cause) {
        String advice = cause instanceof OutOfMemoryError ? ": " + HeapMonitor.ADVICE : "";
        System.err.println("==> stopping server immediately: " + reason + ": " + cause + advice);
        log.error("stopping server immediately: reason=\"{}\"", reason, cause);
        store.stop(FATAL_ERROR_EXIT_CODE);
    }

    /** Stops the process immediately, and reports the reason to the operator. */
    public void halt(String reason) {
        System.err.println("==> stopping server immediately: " + reason);
        log.error("stopping server immediately: reason=\"{}\"", reason);
        store.stop(FATAL_ERROR_EXIT_CODE);
    }

    /** Returns whether a disk write is stalled; see {@link NodeStore#isStalled}. */
    public boolean isStalled() {
        return store.isStalled();
    }

    RaftLog log() {
        return raftLog;
    }

    HardState hardState() {
        return hardState;
    }

    RaftSnapshotStore snapshots() {
        return snapshots;
    }
}
