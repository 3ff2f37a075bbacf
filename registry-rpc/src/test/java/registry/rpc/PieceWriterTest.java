package registry.rpc;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.Test;

class PieceWriterTest {
    /** More than one client may be sent at a time. */
    private static final int MANY = 64;

    private static Thread begin(PieceWriter pieces) {
        return Thread.startVirtualThread(() -> pieces.write("client", out -> out.write(7)));
    }

    /** An agent may have the head of a large answer and no use for the rest. */
    @Test
    void answersThatNobodyFetchesLeaveTheirPlaceToOthers() throws Exception {
        List<Thread> unread = new ArrayList<>();
        for (int n = 0; n < MANY; n++) {
            unread.add(begin(new PieceWriter()));
        }
        try {
            for (Thread each : unread) {
                while (each.getState() != Thread.State.TIMED_WAITING) {
                    Thread.yield();
                }
            }
            var fetched = new PieceWriter();
            begin(fetched);
            PieceWriter.Piece piece = fetched.read();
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
