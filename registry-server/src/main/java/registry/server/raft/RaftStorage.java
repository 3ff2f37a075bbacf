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
 * What a server must never lose: its log, its {@link HardState}, its snapshots, and its place in
 * the cluster, rows in family META. The Raft ID is created with the log and ends with it: a voter
 * whose disk was wiped is a different one and can't vote twice. The cluster ID distinguishes
 * clusters that meet.
 */
public final class RaftStorage {
    private static final Logger LOG = LoggerFactory.getLogger(RaftStorage.class);

    private static final String RAFT_ID = "raft_id";
    private static final String CLUSTER_ID = "cluster_id";
    private static final String FOUNDERS = "founders";
    private static final String ADDRESSES = "addresses";
    private static final String PREDECESSORS = "predecessors";
    private static final String COPIES = "copies";
    private static final int NODE_MARK_CHARS = 16;

    private final NodeStore store;
    private final String raftId;
    private final RaftLog log;
    private final HardState hardState;
    private final RaftSnapshotStore snapshots;
    private volatile String clusterId;
    private volatile List<String> founders;
    private volatile List<Predecessor> predecessors;

    /**
     * Opens the log and the newest good snapshot in {@code store}, which stays the caller's to
     * close. A new Raft ID is durable before any other server learns it: they may found a cluster
     * with it.
     *
     * @param nodeName a new Raft ID contains it in part; see {@link #isOf}
     * @throws DamagedDatabaseException when entries are missing, or the snapshot that they build on
     */
    public RaftStorage(NodeStore store, Path dataDir, String nodeName) throws IOException {
        this.store = store;
        String id = row(RAFT_ID);
        this.raftId = id.isEmpty() ? newRaftId(nodeName) : id;
        this.clusterId = row(CLUSTER_ID);
        String list = row(FOUNDERS);
        this.founders = list.isEmpty() ? List.of() : List.of(list.split(","));
        this.predecessors =
                row(PREDECESSORS)
                        .lines()
                        .map(line -> line.split(" ", 2))
                        .map(words -> new Predecessor(words[0], words[1]))
                        .toList();
        this.log = new RaftLog(store);
        if (id.isEmpty() && !log.isEmpty()) {
            throw new DamagedDatabaseException("there is a Raft log, but its server's id is lost");
        }
        Path directory = dataDir.resolve(RaftSnapshotStore.DIRECTORY);
        this.snapshots = RaftSnapshotStore.open(directory, log, raftId, id.isEmpty());
        this.hardState = new HardState(store);
        if (id.isEmpty()) {
            log.writeMeta(Map.of(RAFT_ID, raftId));
        }
    }

    /** Empty when there is no such row. */
    private String row(String key) {
        byte[] value = store.get(NodeStore.META, key.getBytes(UTF_8));
        return value == null ? "" : new String(value, UTF_8);
    }

    private void keepCopy(String key, String value) {
        store.copies().keep(NodeStore.META, key.getBytes(UTF_8), value.getBytes(UTF_8));
    }

    private static Optional<String> copied(List<RowBackups.Row> copies, String key) {
        return copies.stream()
                .filter(row -> row.family().equals(NodeStore.META))
                .filter(row -> new String(row.key(), UTF_8).equals(key))
                .map(row -> new String(row.value(), UTF_8))
                .findFirst();
    }

    private static String newRaftId(String node) {
        return nodeMark(node)
                + UUID.randomUUID().toString().replace("-", "").substring(NODE_MARK_CHARS);
    }

    private static String nodeMark(String node) {
        return Sha256.hex(node.toLowerCase(Locale.ROOT).getBytes(UTF_8), NODE_MARK_CHARS / 2);
    }

    /**
     * True when the Raft ID was created on a node of that name: half of it is random, half is
     * derived from the name, so that the members of a cluster know which earlier server a new one
     * replaces.
     */
    public static boolean isOf(String raftId, String node) {
        return raftId.startsWith(nodeMark(node));
    }

    /** The cluster ID of a server whose database can't be read; empty when no copy has it. */
    public static String clusterId(List<RowBackups.Row> copies) {
        return copied(copies, CLUSTER_ID).orElse("");
    }

    /** Returns whether such a server had peers, or empty if the copy of that row is lost. */
    public static Optional<Boolean> hasPeers(List<RowBackups.Row> copies) {
        return copied(copies, ADDRESSES).map(addresses -> !addresses.isEmpty());
    }

    /** The Raft ID of this server, valid while its disk exists. */
    public String raftId() {
        return raftId;
    }

    /** Id of the cluster that it belongs to or has promised to found; empty text before. */
    public String clusterId() {
        return clusterId;
    }

    /** Raft ids of the voters that it founds the cluster with; empty when it joined later. */
    public List<String> founders() {
        return founders;
    }

    /** True when it has taken part: the log knows the members better than anybody. */
    public boolean hasHistory() {
        return !log.isEmpty() || snapshots.newest() != null;
    }

    /** True when it has taken part and knows other servers of its cluster. */
    public boolean hasPeers() {
        return hasHistory() && !row(ADDRESSES).isEmpty();
    }

    /**
     * Binds this server to a cluster, durably.
     *
     * @param voters that found it; empty when the cluster exists and will take this server in
     */
    public void bind(String cluster, List<String> voters) {
        log.writeMeta(Map.of(CLUSTER_ID, cluster, FOUNDERS, String.join(",", voters)));
        keepCopy(CLUSTER_ID, cluster);
        clusterId = cluster;
        founders = List.copyOf(voters);
    }

    /** Returns the clusters that this server's cluster has replaced, oldest first. */
    public List<Predecessor> predecessors() {
        return predecessors;
    }

    /** Stores the predecessors durably. */
    public void setPredecessors(List<Predecessor> replaced) {
        log.writeMeta(
                Map.of(
                        PREDECESSORS,
                        replaced.stream()
                                .map(each -> each.clusterId() + " " + each.raftId())
                                .collect(Collectors.joining("\n"))));
        predecessors = List.copyOf(replaced);
    }

    /** Returns the IDs of the clusters that were recovered from a copy of a server's disk. */
    public Set<String> copies() {
        return row(COPIES).lines().collect(Collectors.toSet());
    }

    /** Stores the IDs that {@link #copies} returns, durably. */
    public void setCopies(Set<String> clusterIds) {
        log.writeMeta(Map.of(COPIES, String.join("\n", clusterIds)));
    }

    /**
     * * Makes this server the only voter of a new cluster, durably. It keeps its state and all
     * entries of its log, also those that no quorum had acknowledged.
     */
    public void separate(String cluster) {
        var replaced = new LinkedHashSet<>(predecessors);
        replaced.add(new Predecessor(clusterId, raftId));
        setPredecessors(List.copyOf(replaced));
        log.separate(raftId, hardState.getTerm());
        keepAddresses("");
        bind(cluster, List.of());
    }

    private void keepAddresses(String addresses) {
        store.put(NodeStore.META, ADDRESSES.getBytes(UTF_8), addresses.getBytes(UTF_8), true);
        keepCopy(ADDRESSES, addresses);
        keepCopy(CLUSTER_ID, clusterId);
        store.copies().sync();
    }

    /** Where the other members were last, by raft id; a hint that may be out of date. */
    public SortedMap<String, InetSocketAddress> addresses() {
        SortedMap<String, InetSocketAddress> addresses = new TreeMap<>();
        for (String line : row(ADDRESSES).lines().toList()) {
            String[] words = line.split(" ", 3);
            addresses.put(words[0], new InetSocketAddress(words[1], Integer.parseInt(words[2])));
        }
        return addresses;
    }

    /**
     * Durably stores the addresses of the other servers, so that they find each other immediately
     * after a restart. Also rewrites the copies that the repair of a damaged database needs.
     */
    public void keep(SortedMap<String, InetSocketAddress> addresses) {
        var lines = new StringBuilder();
        addresses.forEach((raftId, at) -> {
            String host = at.getAddress().getHostAddress();
            lines.append(raftId + " " + host + " " + at.getPort() + "\n");
        });
        keepAddresses(lines.toString());
    }

    /** Stops the process immediately with a message for the operator. */
    public void halt(String why) {
        System.err.println("==> this server stops at once: " + why);
        LOG.error("stopping at once: why=\"{}\"", why);
        store.stop(4);
    }

    /** This server can't continue; the process ends with a message. */
    public void halt(String why, Throwable cause) {
        String advice =
                cause instanceof OutOfMemoryError
                        ? ": set " + HeapMonitor.setting(2 * HeapMonitor.ofProcess().max())
                        : "";
        System.err.println("==> this server stops at once: " + why + ": " + cause + advice);
        LOG.error("stopping at once: why=\"{}\"", why, cause);
        store.stop(4);
    }

    /** See {@link NodeStore#isStalled}. */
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
