package registry.agent.local;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.time.Duration;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CopyOnWriteArrayList;
import org.junit.jupiter.api.Test;

class WriteBehindBufferTest {
    @Test
    void keepsOnlyTheLastValueOfEachKeyWhileTheWriterIsBlocked() {
        var unblocked = new CompletableFuture<Long>();
        List<Map<String, byte[]>> batches = new CopyOnWriteArrayList<>();
        var buffer = new WriteBehindBuffer(rows -> {
            batches.add(rows);
            return unblocked.join();
        });

        for (byte value = 0; value <= 100; value++) {
            var _ = buffer.submit(Map.of("result", new byte[] {value}, "removed", new byte[] {value}));
            buffer.flushUnlessStalled(Duration.ofMillis(1));
        }
        CompletableFuture<Long> last = buffer.submit(Collections.singletonMap("removed", null));
        assertThat(last).isNotDone();
        unblocked.complete(7L);
        buffer.flush();

        assertThat(last).isCompletedWithValue(7L);
        assertThat(batches).hasSize(2);
        assertThat(batches.getLast()).containsEntry("result", new byte[] {100}).containsEntry("removed", null);
    }

    @Test
    void reportsAFailedBatchAndWritesTheNextOne() {
        var buffer = new WriteBehindBuffer(rows -> rows.get("key")[0]);

        assertThatThrownBy(buffer.submit(Map.of("key", new byte[0]))::join)
                .hasCauseInstanceOf(ArrayIndexOutOfBoundsException.class);
        assertThat(buffer.submit(Map.of("key", new byte[] {3})).join()).isEqualTo(3);
    }
}
