package registry.server.raft;

import com.alipay.sofa.jraft.conf.Configuration;
import com.alipay.sofa.jraft.conf.ConfigurationEntry;
import com.alipay.sofa.jraft.conf.ConfigurationManager;
import com.alipay.sofa.jraft.entity.EnumOutter.EntryType;
import com.alipay.sofa.jraft.entity.LogEntry;
import com.alipay.sofa.jraft.entity.LogId;
import com.alipay.sofa.jraft.entity.PeerId;
import com.alipay.sofa.jraft.entity.codec.v2.V2Decoder;
import com.alipay.sofa.jraft.entity.codec.v2.V2Encoder;
import com.alipay.sofa.jraft.option.LogStorageOptions;
import com.alipay.sofa.jraft.rpc.RpcRequests.AppendEntriesRequest;
import com.alipay.sofa.jraft.storage.LogStorage;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import org.jspecify.annotations.Nullable;
import org.rocksdb.ColumnFamilyHandle;
import org.rocksdb.ReadOptions;
import org.rocksdb.RocksDBException;
import org.rocksdb.WriteBatch;
import registry.common.util.ByteArrays;
import registry.server.storage.DamagedDatabaseException;
import registry.server.storage.NodeStore;

/**
 * The Raft log, stored in the {@code log} column family with the index as an 8-byte big-endian key. The first index is
 * stored in the {@code meta} column family.
 *
 * <p>Each append is one batch with one fsync. A failed write halts the process; see {@link NodeStore}. Only one thread
 * writes the log, but any thread may read it.
 *
 * <p>A command entry is encoded as a type byte, the term (8 bytes) and the command's bytes. Any other entry is encoded
 * as a type byte followed by JRaft's V2 encoding.
 */
final class RaftLog implements LogStorage {
    private static final byte COMMAND = 1;
    private static final byte OTHER = 2;
    private static final int COMMAND_HEADER_BYTES = Byte.BYTES + Long.BYTES;

    private static final byte[] FIRST_INDEX = "first_index".getBytes(StandardCharsets.UTF_8);

    private final NodeStore store;
    private final ColumnFamilyHandle log;
    private final ColumnFamilyHandle meta;
    private final List<ConfigurationEntry> configurations = new ArrayList<>();
    private volatile long firstIndex;
    private volatile long lastIndex;
    private volatile long keepFrom;

    /**
     * A copy of the last entry, which JRaft reads for every heartbeat to get its term. It is set before
     * {@link #lastIndex} grows, and is meaningless while the log is empty.
     */
    private volatile @Nullable StoredEntry lastEntry;

    /** The new first index of the latest compaction. It is set before the entries are deleted. */
    private volatile long compactedBefore;

    private record StoredEntry(long index, byte[] value) {}

    /**
     * Opens the log and verifies all of its entries.
     *
     * @throws DamagedDatabaseException if an entry is damaged or missing; the message contains its index
     */
    RaftLog(NodeStore store) throws IOException {
        this.store = store;
        this.log = store.family(NodeStore.LOG);
        this.meta = store.family(NodeStore.META);
        readLog();
        loadLastEntry();
    }

    /** Writes rows to the {@code meta} column family atomically and durably. */
    void writeMeta(Map<String, String> rows) {
        store.write(batch -> put(batch, rows), true);
    }

    private void put(WriteBatch batch, Map<String, String> rows) throws RocksDBException {
        for (var row : rows.entrySet()) {
            batch.put(
                    meta,
                    row.getKey().getBytes(StandardCharsets.UTF_8),
                    row.getValue().getBytes(StandardCharsets.UTF_8));
        }
    }

    /**
     * Appends a configuration entry with a single voter, and writes metadata rows in the same batch. Call this before
     * JRaft starts.
     */
    void appendSoleVoterConfiguration(String raftId, long term, Map<String, String> metaRows) {
        var entry = new LogEntry(EntryType.ENTRY_TYPE_CONFIGURATION);
        entry.setId(new LogId(lastIndex + 1, term));
        entry.setPeers(List.of(new PeerId(raftId, JraftNode.NO_PORT)));
        append(List.of(entry), metaRows);
        configurations.add(configuration(entry));
    }

    /** Deletes all entries, and writes metadata rows in the same batch. JRaft must not be running. */
    void clear(Map<String, String> metaRows) {
        writeWithFirstIndex(1, batch -> {
            batch.deleteRange(log, key(0), key(Long.MAX_VALUE));
            put(batch, metaRows);
        });
        lastIndex = 0;
        firstIndex = 1;
        keepFrom = 0;
        compactedBefore = 0;
        configurations.clear();
    }

    /**
     * Sets the index of the first entry that log compaction must keep. If the newest snapshot is damaged, the server
     * recovers by loading the previous snapshot and replaying the entries from this index.
     */
    void keepFrom(long index) {
        keepFrom = index;
    }

    boolean isEmpty() {
        return lastIndex < firstIndex;
    }

    /**
     * Returns the term of the last entry, or 0 if the log is empty. Does not read from the disk, so it returns even if
     * the disk is hung.
     */
    long lastTerm() {
        StoredEntry last = lastEntry;
        LogEntry entry = last == null || isEmpty() ? null : decode(last.index(), last.value());
        return entry == null ? 0 : entry.getId().getTerm();
    }

    private void loadLastEntry() {
        byte[] value = store.get(NodeStore.LOG, key(lastIndex));
        lastEntry = value == null ? null : new StoredEntry(lastIndex, value);
    }

    /** Reads the entire log, so that damage is detected before the server handles requests. */
    private void readLog() throws IOException {
        byte[] saved = store.get(NodeStore.META, FIRST_INDEX);
        firstIndex = saved == null ? 1 : ByteBuffer.wrap(saved).getLong();
        lastIndex = firstIndex - 1;
        // Bypass the block cache so that the scan does not evict other data.
        try (var options = new ReadOptions().setFillCache(false);
                var it = store.db().newIterator(log, options)) {
            for (it.seek(key(firstIndex)); it.isValid(); it.next()) {
                long index = ByteBuffer.wrap(it.key()).getLong();
                if (index != lastIndex + 1) {
                    throw damaged(lastIndex + 1, "the entry is missing, and the next entry has index " + index);
                }
                collectConfiguration(index, it.value());
                lastIndex = index;
            }
            it.status();
        } catch (RocksDBException e) {
            throw damaged(lastIndex + 1, e.getMessage());
        }
    }

    private void collectConfiguration(long index, byte[] value) throws IOException {
        if (value[0] == COMMAND) {
            return;
        }
        LogEntry entry = decode(index, value);
        if (entry == null) {
            throw damaged(index, "the entry cannot be decoded");
        }
        if (entry.getType() == EntryType.ENTRY_TYPE_CONFIGURATION) {
            configurations.add(configuration(entry));
        }
    }

    private static DamagedDatabaseException damaged(long index, @Nullable String reason) {
        return new DamagedDatabaseException("entry %d of the Raft log is damaged: %s".formatted(index, reason));
    }

    private static ConfigurationEntry configuration(LogEntry entry) {
        Configuration old = entry.getOldPeers() == null
                ? new Configuration()
                : new Configuration(entry.getOldPeers(), entry.getOldLearners());
        return new ConfigurationEntry(
                entry.getId().copy(), new Configuration(entry.getPeers(), entry.getLearners()), old);
    }

    @Override
    public boolean init(LogStorageOptions options) {
        ConfigurationManager manager = options.getConfigurationManager();
        configurations.forEach(manager::add);
        configurations.clear();
        return true;
    }

    /** Does nothing, because the {@link NodeStore} is closed by its owner. */
    @Override
    public void shutdown() {}

    @Override
    public long getFirstLogIndex() {
        return firstIndex;
    }

    @Override
    public long getLastLogIndex() {
        return lastIndex;
    }

    /**
     * Returns the entry, a placeholder if compaction has deleted it, or null if it does not exist.
     *
     * <p>JRaft checks that an index is in the log and then reads the entry without a lock, so a compaction can delete
     * the entry in between. JRaft would take a null result for a corrupt log, and the leader would stop. The
     * placeholder has term 0, which JRaft also uses for a missing entry. It must never be sent to a peer; see
     * {@link #hasPlaceholder}.
     */
    @Override
    public @Nullable LogEntry getEntry(long index) {
        LogEntry entry = read(index);
        if (entry == null && index < compactedBefore) {
            entry = new LogEntry(EntryType.ENTRY_TYPE_UNKNOWN);
            entry.setId(new LogId(index, 0));
        }
        return entry;
    }

    /** Returns whether the request contains a placeholder from {@link #getEntry}. */
    static boolean hasPlaceholder(AppendEntriesRequest request) {
        return request.getEntriesList().stream().anyMatch(entry -> entry.getType() == EntryType.ENTRY_TYPE_UNKNOWN);
    }

    private @Nullable LogEntry read(long index) {
        if (index < firstIndex || index > lastIndex) {
            return null;
        }
        StoredEntry last = lastEntry;
        byte[] value = last != null && last.index() == index ? last.value() : store.get(NodeStore.LOG, key(index));
        return value == null ? null : decode(index, value);
    }

    @Override
    @Deprecated
    public long getTerm(long index) {
        LogEntry entry = getEntry(index);
        return entry == null ? 0 : entry.getId().getTerm();
    }

    @Override
    public boolean appendEntry(LogEntry entry) {
        return appendEntries(List.of(entry)) == 1;
    }

    @Override
    public int appendEntries(List<LogEntry> entries) {
        append(entries, Map.of());
        return entries.size();
    }

    private void append(List<LogEntry> entries, Map<String, String> metaRows) {
        var last = new StoredEntry(entries.getLast().getId().getIndex(), encode(entries.getLast()));
        store.write(
                batch -> {
                    for (LogEntry entry : entries.subList(0, entries.size() - 1)) {
                        batch.put(log, key(entry.getId().getIndex()), encode(entry));
                    }
                    batch.put(log, key(last.index()), last.value());
                    put(batch, metaRows);
                },
                true);
        lastEntry = last;
        lastIndex = last.index();
    }

    @Override
    public boolean truncatePrefix(long firstKept) {
        boolean contiguous = firstKept <= lastIndex + 1;
        long kept = contiguous && keepFrom > 0 ? Math.min(firstKept, keepFrom) : firstKept;
        if (kept > firstIndex) {
            compactedBefore = kept;
            writeWithFirstIndex(kept, batch -> batch.deleteRange(log, key(0), key(kept)));
            firstIndex = kept;
            lastIndex = Math.max(lastIndex, kept - 1);
            // RocksDB reclaims the remaining space during compaction.
            store.deleteFiles(NodeStore.LOG, key(0), key(kept));
        }
        return true;
    }

    @Override
    public boolean truncateSuffix(long lastKept) {
        writeWithFirstIndex(firstIndex, batch -> batch.deleteRange(log, key(lastKept + 1), key(Long.MAX_VALUE)));
        lastIndex = lastKept;
        loadLastEntry();
        return true;
    }

    @Override
    public boolean reset(long nextIndex) {
        writeWithFirstIndex(nextIndex, batch -> batch.deleteRange(log, key(0), key(Long.MAX_VALUE)));
        firstIndex = nextIndex;
        lastIndex = nextIndex - 1;
        return true;
    }

    private void writeWithFirstIndex(long newFirstIndex, NodeStore.Change change) {
        store.write(
                batch -> {
                    change.addTo(batch);
                    batch.put(meta, FIRST_INDEX, key(newFirstIndex));
                },
                true);
    }

    private static byte[] encode(LogEntry entry) {
        if (entry.getType() == EntryType.ENTRY_TYPE_DATA) {
            ByteBuffer command = entry.getData().duplicate();
            ByteBuffer out = ByteBuffer.allocate(COMMAND_HEADER_BYTES + command.remaining());
            return out.put(COMMAND)
                    .putLong(entry.getId().getTerm())
                    .put(command)
                    .array();
        }
        return ByteArrays.of(OTHER, V2Encoder.INSTANCE.encode(entry));
    }

    private static @Nullable LogEntry decode(long index, byte[] value) {
        ByteBuffer in = ByteBuffer.wrap(value);
        if (in.get() == COMMAND) {
            LogEntry entry = new LogEntry(EntryType.ENTRY_TYPE_DATA);
            entry.setId(new LogId(index, in.getLong()));
            entry.setData(in.slice());
            return entry;
        }
        return V2Decoder.INSTANCE.decode(ByteArrays.readRemaining(in));
    }

    private static byte[] key(long index) {
        return ByteBuffer.allocate(Long.BYTES).putLong(index).array();
    }
}
