package registry.rpc;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.Test;

class ChunkWriterTest {
    /** A number of responses that exceeds the per-client quota. */
    private static final int MANY = 64;

    private static Thread begin(ChunkWriter pieces) {
        return Thread.startVirtualThread(() -> pieces.write("client", out -> out.write(7)));
    }

    /** An agent may receive the headers of a large response and never fetch the body. */
    @Test
    void answersThatNobodyFetchesLeaveTheirPlaceToOthers() throws Exception {
        List<Thread> unread = new ArrayList<>();
        for (int n = 0; n < MANY; n++) {
            unread.add(begin(new ChunkWriter()));
        }
        try {
            for (Thread each : unread) {
                while (each.getState() != Thread.State.TIMED_WAITING) {
                    Thread.yield();
                }
            }
            var fetched = new ChunkWriter();
            begin(fetched);
            ChunkWriter.Piece piece = fetched.read();
            while (piece.bytes().length == 0) {
                assertThat(piece.last()).isFalse();
                piece = fetched.read();
            }
            assertThat(piece.bytes()).containsExactly(7);
            assertThat(fetched.read().last()).isTrue();
        } finally {
            unread.forEach(Thread::interrupt);
        }
    }
}
