package registry.consul;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.node.JsonNodeFactory;
import java.io.IOException;
import java.io.OutputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.TreeMap;
import java.util.function.Consumer;
import org.apache.commons.io.function.IOBiConsumer;
import registry.api.HealthCheck;
import registry.server.acl.AclTables;
import registry.server.catalog.CatalogTable;
import registry.server.catalog.IndexKeys;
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

/**
 * The state of a Consul, out of an archive of its {@code snapshot save} or out of the data
 * directory of a server that has stopped.
 */
public sealed interface ConsulState permits ConsulArchive, ConsulDataDir {
    SnapshotMeta meta();

    /** Of the rows, as they lie in their file or, uncompressed, in the archive. */
    long bytes();

    void rows(StateFile.Visitor visitor) throws IOException;

    /**
     * Reads the commands behind the snapshot; an archive has none.
     *
     * @param commands takes them in their order, with their indexes in Consul's log
     */
    default void log(IOBiConsumer<Long, byte[]> commands) throws IOException {}

    /** Whether there is one: a gzipped tar, or a directory in which a Consul server has run. */
    static boolean isAt(Path path) throws IOException {
        return Files.isDirectory(path) ? ConsulDataDir.isOne(path) : ConsulArchive.isOne(path);
    }

    /** Verifies what {@link #isAt is there}; the exception says what is wrong with it. */
    static ConsulState open(Path path) throws IOException {
        return Files.isDirectory(path) ? ConsulDataDir.read(path) : ConsulArchive.verify(path);
    }

    /** How much there is of each type, and of commands behind the snapshot. */
    default List<StateCodec.Size> sizes() throws IOException {
        var sizes = new TreeMap<String, StateCodec.Size>();
        rows((type, value, bytes) -> count(sizes, MessageType.title(type), bytes));
        log((index, command) -> count(sizes, "Log entries", command.length));
        return new ArrayList<>(sizes.values());
    }

    private static void count(TreeMap<String, StateCodec.Size> sizes, String name, long bytes) {
        sizes.merge(
                name,
                new StateCodec.Size(name, 1, bytes),
                (a, b) -> new StateCodec.Size(name, a.rows() + 1, a.bytes() + b.bytes()));
    }

    /** Hands out the header and each row as {@code {"Type":…,"Data":…}}. */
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
     * Makes a state of all that has a place here.
     *
     * @param datacenter of nodes that don't say theirs
     * @throws IOException also when it needs more memory than there is
     */
    default Imported convert(String datacenter) throws IOException {
        refuseWithoutMemory(bytes(), Runtime.getRuntime().maxMemory());
        var left = new TreeMap<String, Integer>();
        SnapshotMeta meta = meta();
        var imported = new SnapshotImporter(Math.max(1, meta.index()), datacenter, left);
        rows((type, value, bytes) -> imported.add(type, value));
        State start = imported.state();
        var replay =
                new RaftLogReplayer(
                        Fsm.after(start, start.index(), start.time(), imported.tokens()), left);
        log(replay);
        State state = replay.state();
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
        int version = SnapshotArchive.VERSION;
        return new Imported(
                new ArchiveInfo(meta.id(), state.index(), meta.term(), version, datacenter, ""),
                new State(
                        state.base(),
                        state.index(),
                        state.time(),
                        FeatureLevels.usedByRows(state),
                        state.tables(),
                        indexes),
                new ImportReport(taken(state, agents.size()), left));
    }

    /** What does not fit would end the process. */
    static void refuseWithoutMemory(long bytes, long heap) throws IOException {
        if (bytes > heap / 2) {
            throw new IOException(
                    ("the state has %d MiB, which is too much for a heap of %d MiB: start the servers and this agent"
                                    + " with REGISTRY_HEAP=%dm")
                            .formatted(bytes >> 20, heap >> 20, (3 * bytes) >> 20));
        }
    }

    private static TreeMap<String, Integer> taken(State state, int agents) {
        var taken = new TreeMap<String, Integer>();
        int nodes = state.table(CatalogTable.NODES).rows().size();
        taken.put("keys", state.table(KvTable.PAIRS).rows().size());
        taken.put("nodes without an agent", nodes - agents);
        taken.put("nodes whose agents are awaited", agents);
        taken.put("prepared queries", state.table(QueryTable.QUERIES).rows().size());
        taken.put("services", state.table(CatalogTable.INSTANCES).rows().size());
        taken.put("sessions", state.table(SessionTable.SESSIONS).rows().size());
        taken.put("tokens", state.table(AclTables.TOKENS).rows().size());
        taken.values().removeIf(number -> number == 0);
        return taken;
    }
}
