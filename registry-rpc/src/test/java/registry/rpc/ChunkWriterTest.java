package registry.rpc;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.io.InterruptedIOException;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.Test;
import registry.common.limit.ClientQuota;

class ChunkWriterTest {
    /**
     * The number of responses that are never fetched. This number exceeds the per-client limit on concurrent large
     * responses.
     */
    private static final int UNFETCHED_RESPONSES = 64;

    private final ClientQuota quota = new ClientQuota(1 << 20, 1 << 20);

    private Thread startWriter(ChunkWriter writer) {
        return Thread.startVirtualThread(() -> writer.write(quota, "client", out -> out.write(7)));
    }

    @Test
    void reportsInterruptedBodyAsOverload() {
        var writer = new ChunkWriter();
        Thread.startVirtualThread(() -> writer.write(quota, "client", _ -> {
            Thread.currentThread().interrupt();
            throw new InterruptedIOException();
        }));

        assertThatThrownBy(writer::read).hasMessage(ClientQuota.exhausted().getMessage());
    }

    /**
     * Verifies that a response whose body is never fetched does not block other responses. An agent may receive the
     * headers of a large response and never fetch the body.
     */
    @Test
    void unfetchedResponsesDoNotConsumeQuota() throws Exception {
        List<Thread> unread = new ArrayList<>();
        for (int n = 0; n < UNFETCHED_RESPONSES; n++) {
            unread.add(startWriter(new ChunkWriter()));
        }
        try {
            for (Thread each : unread) {
                while (each.getState() != Thread.State.TIMED_WAITING) {
                    Thread.yield();
                }
            }
            var fetched = new ChunkWriter();
            startWriter(fetched);
            ChunkWriter.Chunk chunk = RpcCodec.decodeChunk(fetched.read());
            while (!chunk.bytes().hasRemaining()) {
                assertThat(chunk.last()).isFalse();
                chunk = RpcCodec.decodeChunk(fetched.read());
            }
            assertThat(RpcCodec.encodeChunk(chunk)).containsExactly(0, 1, 7);
            assertThat(chunk.last()).isTrue();
        } finally {
            unread.forEach(Thread::interrupt);
        }
    }
}
