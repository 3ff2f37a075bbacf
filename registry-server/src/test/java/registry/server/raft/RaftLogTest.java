package registry.server.raft;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.alipay.sofa.jraft.entity.EnumOutter.EntryType;
import com.alipay.sofa.jraft.entity.LogEntry;
import com.alipay.sofa.jraft.entity.LogId;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.TreeMap;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import registry.server.storage.NodeStore;

class RaftLogTest {
    @TempDir
    Path dir;

    /** A request for the replication progress can outlive the server. */
    @Test
    void rejectsReadAfterDatabaseIsClosed() throws IOException {
        RaftLog log;
        try (NodeStore store = NodeStore.open(dir)) {
            log = new RaftLog(store);
            log.appendSoleVoterConfiguration("self", 1, Map.of());
            log.appendSoleVoterConfiguration("self", 2, Map.of());
            assertThat(log.getEntry(1)).isNotNull();
        }

        assertThatThrownBy(() -> log.getEntry(1)).hasMessage("the database is closed");
    }

    @ParameterizedTest
    @ValueSource(strings = {"append", "truncate", "restart"})
    void returnsLastEntryWithoutDatabase(String lastStep) throws IOException {
        RaftLog log;
        try (NodeStore store = NodeStore.open(dir)) {
            log = new RaftLog(store);
            log.appendEntries(List.of(command(1, 1), command(2, 5)));
            if (lastStep.equals("truncate")) {
                log.appendEntry(command(3, 6));
                log.truncateSuffix(2);
            } else if (lastStep.equals("restart")) {
                log = new RaftLog(store);
            }
        }

        assertThat(log.getEntry(2)).isEqualTo(command(2, 5));
        assertThat(log.lastTerm()).isEqualTo(5);
    }

    @Test
    void returnsCurrentEntriesAfterRandomChanges() throws IOException {
        var random = new Random(1);
        var expected = new TreeMap<Long, LogEntry>();
        try (NodeStore store = NodeStore.open(dir)) {
            var log = new RaftLog(store);
            for (int term = 1; term <= 300; term++) {
                long first = log.getFirstLogIndex();
                long last = log.getLastLogIndex();
                switch (random.nextInt(8)) {
                    case 0 -> {
                        long lastKept = random.nextLong(first - 1, last + 1);
                        log.truncateSuffix(lastKept);
                        expected.tailMap(lastKept + 1).clear();
                    }
                    case 1 -> {
                        long firstKept = random.nextLong(first, last + 3);
                        log.truncatePrefix(firstKept);
                        expected.headMap(firstKept).clear();
                    }
                    case 2 -> {
                        log.reset(random.nextLong(first, last + 3));
                        expected.clear();
                    }
                    case 3 -> log = new RaftLog(store);
                    default -> {
                        List<LogEntry> entries = new ArrayList<>();
                        long newLast = last + random.nextInt(1, 4);
                        for (long index = last + 1; index <= newLast; index++) {
                            entries.add(command(index, term));
                            expected.put(index, command(index, term));
                        }
                        log.appendEntries(entries);
                    }
                }

                for (long index = log.getFirstLogIndex(); index <= last + 4; index++) {
                    assertThat(log.getEntry(index)).isEqualTo(expected.get(index));
                }
                long lastTerm = expected.isEmpty()
                        ? 0
                        : expected.lastEntry().getValue().getId().getTerm();
                assertThat(log.lastTerm()).isEqualTo(lastTerm);
            }
        }
    }

    private static LogEntry command(long index, long term) {
        var entry = new LogEntry(EntryType.ENTRY_TYPE_DATA);
        entry.setId(new LogId(index, term));
        entry.setData(ByteBuffer.allocate(Long.BYTES).putLong(0, index * term));
        return entry;
    }
}
