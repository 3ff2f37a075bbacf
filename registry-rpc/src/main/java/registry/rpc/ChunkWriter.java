package registry.rpc;

import java.io.BufferedOutputStream;
import java.io.IOException;
import java.io.InterruptedIOException;
import java.io.OutputStream;
import java.util.Arrays;
import java.util.concurrent.SynchronousQueue;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.Nullable;
import registry.api.ApiException;
import registry.common.limit.ClientQuota;

/**
 * Hands a content over to a client that asks for one piece after the other. Whoever writes is one
 * piece ahead and waits for the client, but not for ever: the content holds a state.
 */
public final class ChunkWriter {
    /** Bytes; none, and not the last: ask again. */
    public record Piece(byte[] bytes, boolean last) {}

    private static final long WAIT_SECONDS = 5;
    private static final long CLIENT_SECONDS = 120;
    private static final int PIECE_BYTES = 256 << 10;
    private static final Piece NOTHING = new Piece(new byte[0], false);

    private final SynchronousQueue<Piece> written = new SynchronousQueue<>();
    private volatile @Nullable Exception failure;

    /**
     * Returns when the client has all of it, or knows that it gets no more, or has gone.
     *
     * @param client to tell who has how many
     */
    public void write(Object client, StreamingBody content) {
        Piece end = new Piece(new byte[0], true);
        try {
            // Taken by the first question: an answer that nobody fetches leaves its place to
            // others.
            add(NOTHING);
            try (var _ = ClientQuota.RPC_ANSWERS.take(client, 1)) {
                var out = new BufferedOutputStream(new Pieces(), PIECE_BYTES);
                content.writeTo(out);
                out.flush();
            }
        } catch (InterruptedException e) {
            failure = ClientQuota.exhausted();
            end = NOTHING;
        } catch (IOException | RuntimeException e) {
            failure = e;
            end = NOTHING;
        }
        try {
            add(end);
        } catch (IOException e) {
            failure = e;
        }
    }

    private void add(Piece next) throws IOException {
        try {
            if (!written.offer(next, CLIENT_SECONDS, TimeUnit.SECONDS)) {
                throw new IOException("the client has stopped reading");
            }
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            throw new InterruptedIOException("ended, since others need its memory");
        }
    }

    private final class Pieces extends OutputStream {
        @Override
        public void write(int b) throws IOException {
            write(new byte[] {(byte) b}, 0, 1);
        }

        @Override
        public void write(byte[] bytes, int from, int length) throws IOException {
            add(new Piece(Arrays.copyOfRange(bytes, from, from + length), false));
        }
    }

    /**
     * The next piece.
     *
     * @throws ApiException as the content did
     */
    public Piece read() throws IOException, InterruptedException {
        Piece ready = failure == null ? written.poll(WAIT_SECONDS, TimeUnit.SECONDS) : null;
        if (failure instanceof ApiException refusal) {
            throw refusal;
        }
        if (failure != null) {
            throw new IOException(failure.getMessage(), failure);
        }
        return ready == null ? NOTHING : ready;
    }
}
