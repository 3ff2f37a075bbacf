package registry.consul;

import java.io.IOException;
import java.io.OutputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.SortedMap;
import java.util.SortedSet;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.function.Consumer;
import java.util.function.IntPredicate;
import org.apache.commons.io.function.IOBiConsumer;
import registry.api.HealthCheck;
import registry.api.NodeService;
import registry.server.acl.AclTables;
import registry.server.acl.ReplicatedAclTable;
import registry.server.catalog.CatalogTable;
import registry.server.catalog.IndexKeys;
import registry.server.catalog.Instance;
import registry.server.fsm.Fsm;
import registry.server.kv.KvTable;
import registry.server.preparedquery.QueryTable;
import registry.server.session.SessionTable;
import registry.server.snapshot.ArchiveInfo;
import registry.server.snapshot.SnapshotArchive;
import registry.server.state.FeatureLevels;
import registry.server.state.Keys;
import registry.server.state.State;
import registry.server.state.StateCodec;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.node.JsonNodeFactory;

/** The state of a Consul cluster, read from a snapshot archive or from the data directory of a stopped server. */
public sealed interface ConsulState permits ConsulArchive, ConsulDataDir {
    SnapshotMeta meta();

    /** Returns the uncompressed size of the snapshot's rows, in bytes. */
    long bytes();

    void rows(StateFile.Visitor visitor) throws IOException;

    /**
     * Reads the commands that follow the snapshot. An archive has none.
     *
     * @param commands receives each command with its log index, in order
     */
    default void log(IOBiConsumer<Long, byte[]> commands) throws IOException {}

    /** Returns whether the path is a Consul snapshot archive or a Consul server's data directory. */
    static boolean isAt(Path path) throws IOException {
        return Files.isDirectory(path) ? ConsulDataDir.isServerDataDir(path) : ConsulArchive.isArchive(path);
    }

    /**
     * Opens a Consul snapshot archive or data directory, and verifies the snapshot's checksums. In a data directory,
     * snapshots with a wrong checksum are skipped. Use {@link #isAt} first to check that the path is an archive or a
     * data directory.
     *
     * @throws IOException if the data is corrupt or in an unsupported format
     */
    static ConsulState open(Path path) throws IOException {
        return Files.isDirectory(path) ? ConsulDataDir.read(path) : ConsulArchive.verify(path);
    }

    /**
     * Returns the row count and the total size in bytes for each row type. If the Raft log has commands after the
     * snapshot, one additional element gives their count and total size.
     */
    default List<StateCodec.Size> sizes() throws IOException {
        var sizes = new TreeMap<String, StateCodec.Size>();
        rows((type, value, bytes) -> count(sizes, MessageType.title(type), bytes));
        log((index, command) -> count(sizes, "Log entries", command.length));
        return new ArrayList<>(sizes.values());
    }

    private static void count(SortedMap<String, StateCodec.Size> sizes, String name, long bytes) {
        sizes.merge(
                name,
                new StateCodec.Size(name, 1, bytes),
                (a, b) -> new StateCodec.Size(name, a.rows() + 1, a.bytes() + b.bytes()));
    }

    /**
     * Returns the names of the registered mesh proxies and gateways by their {@code Kind}, such as
     * {@code connect-proxy}. Unlike {@link #convert}, this method keeps only the catalog in memory.
     */
    default SortedMap<String, SortedSet<String>> meshServices() throws IOException {
        State catalog = replay(MessageType::changesCatalog, "", new TreeMap<>());
        var names = new TreeMap<String, SortedSet<String>>();
        for (Instance instance : catalog.table(CatalogTable.INSTANCES).rows().values()) {
            NodeService service = instance.service();
            if (!service.kind().isEmpty()) {
                names.computeIfAbsent(service.kind(), _ -> new TreeSet<>()).add(service.service());
            }
        }
        return names;
    }

    /** Returns whether the cluster {@linkplain AclTables#isUsed has used ACLs}. Keeps only ACL objects in memory. */
    default boolean usesAcls() throws IOException {
        return AclTables.isUsed(replay(MessageType::changesAcls, "", new TreeMap<>()));
    }

    /** Builds a state from the rows and commands of the given message types. */
    private State replay(IntPredicate types, String datacenter, SortedMap<String, Integer> skipped) throws IOException {
        var imported = new SnapshotImporter(Math.max(1, meta().index()), datacenter, skipped);
        rows((type, value, bytes) -> {
            if (types.test(type)) {
                imported.add(type, value);
            }
        });
        State start = imported.finish();
        var replay = new RaftLogReplayer(Fsm.after(start, start.index(), start.time(), imported.aclObjects()), skipped);
        log((index, command) -> {
            if (types.test(Byte.toUnsignedInt(command[0]))) {
                replay.accept(index, command);
            }
        });
        return replay.finish();
    }

    /**
     * Decodes the snapshot to JSON, and calls {@code lines} once for the header and once for each row. Each JSON object
     * has the form {@code {"Type":…,"Data":…}}.
     */
    default void decode(Consumer<JsonNode> lines) throws IOException {
        lines.accept(line("SnapshotHeader", meta().json()));
        rows((type, value, bytes) -> lines.accept(line(MessageType.title(type), value)));
    }

    static JsonNode line(String type, JsonNode data) {
        return JsonNodeFactory.instance.objectNode().put("Type", type).set("Data", data);
    }

    record Imported(ArchiveInfo info, State state, ImportReport report) {
        public void writeTo(OutputStream out) throws IOException {
            SnapshotArchive.write(info, state, Fsm.TABLES, out);
        }
    }

    /**
     * Converts the data to the registry's state. Unsupported data is skipped and counted in the report. Consul's
     * internal data is skipped without being counted.
     *
     * @param datacenter the datacenter to assign to nodes that have no datacenter
     * @throws IOException if the data is unreadable, is too large for the heap, or has {@link InvalidKeys}
     */
    default Imported convert(String datacenter) throws IOException {
        requireEnoughHeap(bytes(), Runtime.getRuntime().maxMemory());
        var skipped = new TreeMap<String, Integer>();
        SnapshotMeta meta = meta();
        State state = replay(_ -> true, datacenter, skipped);
        Set<String> agents = new HashSet<>();
        for (HealthCheck check : state.table(CatalogTable.CHECKS).rows().values()) {
            if (check.checkId().equals(HealthCheck.SERF_HEALTH)) {
                agents.add(Keys.fold(check.node()));
            }
        }
        var indexes = state.indexes();
        for (String node : agents) {
            indexes = indexes.plus(IndexKeys.awaited(node), state.index());
        }
        if (!state.table(AclTables.TOKENS).rows().isEmpty()) {
            indexes = indexes.plus(ReplicatedAclTable.IMPORTED, state.index());
        }
        int version = SnapshotArchive.VERSION;
        return new Imported(
                new ArchiveInfo(meta.id(), state.index(), meta.term(), version, datacenter, "", ""),
                new State(
                        state.base(),
                        state.index(),
                        state.time(),
                        FeatureLevels.usedByRows(state),
                        state.tables(),
                        indexes),
                new ImportReport(countImported(state, agents.size()), skipped, ImportWarnings.of(state)));
    }

    /**
     * Throws an {@code IOException} if the state is larger than half of the heap. Importing such a state could exhaust
     * the heap, which would terminate the process.
     */
    static void requireEnoughHeap(long bytes, long heap) throws IOException {
        if (bytes > heap / 2) {
            throw new IOException(("not enough memory to import the Consul state: the state is %d MiB and "
                            + "the heap is %d MiB; restart the servers and this agent with REGISTRY_HEAP=%dm. "
                            + "A command that reads a data directory needs REGISTRY_JAVA_OPTS=-Xmx%<dm")
                    .formatted(bytes >> 20, heap >> 20, (3 * bytes) >> 20));
        }
    }

    private static SortedMap<String, Integer> countImported(State state, int agents) {
        var counts = new TreeMap<String, Integer>();
        int nodes = state.table(CatalogTable.NODES).rows().size();
        counts.put("keys", state.table(KvTable.PAIRS).rows().size());
        counts.put("nodes without an agent", nodes - agents);
        counts.put("nodes whose agents have not joined yet", agents);
        counts.put("prepared queries", state.table(QueryTable.QUERIES).rows().size());
        counts.put("services", state.table(CatalogTable.INSTANCES).rows().size());
        counts.put("sessions", state.table(SessionTable.SESSIONS).rows().size());
        counts.put("tokens", state.table(AclTables.TOKENS).rows().size());
        counts.values().removeIf(number -> number == 0);
        return counts;
    }
}
