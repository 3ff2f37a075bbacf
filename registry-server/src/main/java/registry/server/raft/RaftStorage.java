package registry.server.raft;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.IOException;
import java.net.InetSocketAddress;
import java.nio.file.Path;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.UUID;
import java.util.stream.Collectors;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import registry.common.os.HeapMonitor;
import registry.common.util.Sha256;
import registry.rpc.membership.Predecessor;
import registry.server.storage.DamagedDatabaseException;
import registry.server.storage.NodeStore;
import registry.server.storage.RowBackups;

/**
 * The durable Raft state of a server: the log, the {@link HardState}, the snapshots, and the
 * cluster membership data in the {@code meta} column family.
 *
 * <p>The Raft ID is generated together with the log. A server whose disk was wiped therefore
 * returns as a different Raft peer and cannot vote twice in a term. The cluster ID keeps separate
 * clusters from merging.
 */
public final class RaftStorage {
    private static final Logger LOG = LoggerFactory.getLogger(RaftStorage.class);

    private static final String RAFT_ID = "raft_id";
    private static final String CLUSTER_ID = "cluster_id";
    private static final String INITIAL_VOTERS = "founders";
    private static final String ADDRESSES = "addresses";
    private static final String PREDECESSORS = "predecessors";
    private static final String COPIES = "copies";
    private static final int NODE_HASH_CHARS = 16;

    private final NodeStore store;
    private final String raftId;
    private final RaftLog log;
    private final HardState hardState;
    private final RaftSnapshotStore snapshots;
    private volatile String clusterId;
    private volatile List<String> initialVoters;
    private volatile List<Predecessor> predecessors;

    /**
     * Opens the log and the newest valid snapshot. If this server has no Raft ID yet, generates one
     * and syncs it to disk before returning. The ID must be durable because other servers may use
     * it to bootstrap a cluster.
     *
     * @param store the database, which the caller remains responsible for closing
     * @param nodeName the name of this node. A new Raft ID starts with a hash of this name; see
     *     {@link #belongsToNode}
     * @throws DamagedDatabaseException if log entries, a required snapshot or the Raft ID are
     *     missing
     */
    public RaftStorage(NodeStore store, Path dataDir, String nodeName) throws IOException {
        this.store = store;
        String id = readMeta(RAFT_ID);
        this.raftId = id.isEmpty() ? newRaftId(nodeName) : id;
        this.clusterId = readMeta(CLUSTER_ID);
        String list = readMeta(INITIAL_VOTERS);
        this.initialVoters = list.isEmpty() ? List.of() : List.of(list.split(","));
        this.predecessors =
                readMeta(PREDECESSORS)
                        .lines()
                        .map(line -> line.split(" ", 2))
                        .map(fields -> new Predecessor(fields[0], fields[1]))
                        .toList();
        this.log = new RaftLog(store);
        if (id.isEmpty() && !log.isEmpty()) {
            throw new DamagedDatabaseException(
                    "found a Raft log, but the server's Raft ID is missing");
        }
        Path directory = dataDir.resolve(RaftSnapshotStore.DIRECTORY);
        this.snapshots = RaftSnapshotStore.open(directory, log, raftId, id.isEmpty());
        this.hardState = new HardState(store);
        if (id.isEmpty()) {
            log.writeMeta(Map.of(RAFT_ID, raftId));
        }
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

    private static String newRaftId(String node) {
        return nodeNameHash(node)
                + UUID.randomUUID().toString().replace("-", "").substring(NODE_HASH_CHARS);
    }

    private static String nodeNameHash(String node) {
        return Sha256.hex(node.toLowerCase(Locale.ROOT).getBytes(UTF_8), NODE_HASH_CHARS / 2);
    }

    /**
     * Returns whether a Raft ID was generated on a node with the given name. Half of the ID is
     * derived from the name, and the other half is random. When a server returns with a wiped disk,
     * the leader uses this method to find the server's previous Raft ID.
     */
    public static boolean belongsToNode(String raftId, String node) {
        return raftId.startsWith(nodeNameHash(node));
    }

    /**
     * Returns the cluster ID that is stored in the given backup rows, or an empty string if there
     * is none. Used when the database itself is damaged.
     */
    public static String clusterId(List<RowBackups.Row> backups) {
        return findBackup(backups, CLUSTER_ID).orElse("");
    }

    /**
     * Returns whether the given backup rows contain the address of any other server. Returns an
     * empty {@code Optional} if the address list was never backed up. Used when the database itself
     * is damaged.
     */
    public static Optional<Boolean> hasPeers(List<RowBackups.Row> backups) {
        return findBackup(backups, ADDRESSES).map(addresses -> !addresses.isEmpty());
    }

    /** Returns this server's Raft ID, which changes only if the database is recreated. */
    public String raftId() {
        return raftId;
    }

    /**
     * Returns the ID of the cluster that this server belongs to or has voted to bootstrap, or an
     * empty string if there is none.
     */
    public String clusterId() {
        return clusterId;
    }

    /**
     * Returns the Raft IDs of the initial voters named in this server's bootstrap vote. The list is
     * empty if this server did not take part in bootstrapping its current cluster.
     */
    public List<String> initialVoters() {
        return initialVoters;
    }

    /**
     * Returns whether this server has log entries or a snapshot. If so, JRaft takes its
     * configuration from that data instead of from the initial voters.
     */
    public boolean hasHistory() {
        return !log.isEmpty() || snapshots.newest() != null;
    }

    /**
     * Returns whether this server has Raft data and has stored the address of at least one other
     * server.
     */
    public boolean hasPeers() {
        return hasHistory() && !readMeta(ADDRESSES).isEmpty();
    }

    /**
     * Durably assigns this server to a cluster.
     *
     * @param voters the Raft IDs of the initial voters, or an empty list when joining an existing
     *     cluster
     */
    public void bind(String cluster, List<String> voters) {
        log.writeMeta(Map.of(CLUSTER_ID, cluster, INITIAL_VOTERS, String.join(",", voters)));
        backUpRow(CLUSTER_ID, cluster);
        clusterId = cluster;
        initialVoters = List.copyOf(voters);
    }

    /**
     * Returns the earlier clusters that this cluster has replaced, oldest first. Each recovery with
     * {@code peers.json} creates a new cluster that replaces the previous one.
     */
    public List<Predecessor> predecessors() {
        return predecessors;
    }

    /** Durably stores the earlier clusters that this cluster has replaced, oldest first. */
    public void setPredecessors(List<Predecessor> replaced) {
        log.writeMeta(
                Map.of(
                        PREDECESSORS,
                        replaced.stream()
                                .map(predecessor ->
                                        predecessor.clusterId() + " " + predecessor.raftId())
                                .collect(Collectors.joining("\n"))));
        predecessors = List.copyOf(replaced);
    }

    /**
     * Returns the IDs of the clusters that are clones of this cluster, or of which this cluster is
     * a clone. A clone is created when a copy of a server's disk is recovered with {@code
     * peers.json} while the original cluster keeps running.
     */
    public Set<String> clonedClusterIds() {
        return readMeta(COPIES).lines().collect(Collectors.toSet());
    }

    /** Durably stores the IDs that {@link #clonedClusterIds} returns. */
    public void setClonedClusterIds(Set<String> clusterIds) {
        log.writeMeta(Map.of(COPIES, String.join("\n", clusterIds)));
    }

    /**
     * Durably makes this server the only voter of a new cluster. The server keeps its state and all
     * log entries, including uncommitted ones.
     */
    public void recoverAsSoleVoter(String cluster) {
        var replaced = new LinkedHashSet<>(predecessors);
        replaced.add(new Predecessor(clusterId, raftId));
        setPredecessors(List.copyOf(replaced));
        log.appendSoleVoterConfiguration(raftId, hardState.getTerm());
        writeAddresses("");
        bind(cluster, List.of());
    }

    private void writeAddresses(String addresses) {
        store.put(NodeStore.META, ADDRESSES.getBytes(UTF_8), addresses.getBytes(UTF_8), true);
        backUpRow(ADDRESSES, addresses);
        backUpRow(CLUSTER_ID, clusterId);
        store.backups().sync();
    }

    /**
     * Returns the last stored addresses of the other servers by Raft ID. They may be out of date.
     */
    public SortedMap<String, InetSocketAddress> addresses() {
        SortedMap<String, InetSocketAddress> addresses = new TreeMap<>();
        for (String line : readMeta(ADDRESSES).lines().toList()) {
            String[] fields = line.split(" ", 3);
            addresses.put(fields[0], new InetSocketAddress(fields[1], Integer.parseInt(fields[2])));
        }
        return addresses;
    }

    /**
     * Durably stores the addresses of the other servers, so that this server can reconnect
     * immediately after a restart. Also backs up the addresses and the cluster ID outside the
     * database, for use if the database is damaged.
     */
    public void saveAddresses(SortedMap<String, InetSocketAddress> addresses) {
        var lines = new StringBuilder();
        addresses.forEach((raftId, address) -> {
            String host = address.getAddress().getHostAddress();
            lines.append(raftId + " " + host + " " + address.getPort() + "\n");
        });
        writeAddresses(lines.toString());
    }

    /** Stops the process immediately with a message for the operator. */
    public void halt(String reason) {
        System.err.println("==> stopping server immediately: " + reason);
        LOG.error("stopping server immediately: reason=\"{}\"", reason);
        store.stop(4);
    }

    /**
     * Stops the process immediately after an unrecoverable error, and reports the reason and cause
     * to the operator.
     */
    public void halt(String reason, Throwable cause) {
        String advice =
                cause instanceof OutOfMemoryError
                        ? ": set " + HeapMonitor.setting(2 * HeapMonitor.ofProcess().max())
                        : "";
        System.err.println("==> stopping server immediately: " + reason + ": " + cause + advice);
        LOG.error("stopping server immediately: reason=\"{}\"", reason, cause);
        store.stop(4);
    }

    /** Returns whether a disk write is stalled; see {@link NodeStore#isStalled}. */
    public boolean isStalled() {
        return store.isStalled();
    }

    RaftLog log() {
        return log;
    }

    HardState hardState() {
        return hardState;
    }

    RaftSnapshotStore snapshots() {
        return snapshots;
    }
}
