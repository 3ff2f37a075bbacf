package registry.rpc;

import java.io.IOException;
import java.io.InterruptedIOException;
import java.io.OutputStream;
import java.nio.ByteBuffer;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.SynchronousQueue;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.Nullable;
import registry.api.ApiException;
import registry.common.limit.ClientQuota;

/**
 * A handoff between the thread that generates a streaming body and an RPC client that fetches it one chunk at a time.
 * The writer stays one chunk ahead of the client, which provides backpressure.
 *
 * <p>The writer times out if the client fetches nothing for two minutes. The timeout is needed because an unfinished
 * body keeps an old version of the state in memory.
 */
public final class ChunkWriter {
    /**
     * A part of the body. If a chunk is empty and {@code last} is false, no data is ready yet and the client should
     * fetch again.
     */
    public record Chunk(ByteBuffer bytes, boolean last) {}

    private static final long POLL_TIMEOUT_SECONDS = 5;
    private static final long CLIENT_TIMEOUT_SECONDS = 120;
    private static final int CHUNK_BYTES = 128 << 10;

    /** The memory of a response that is being sent: two chunks and smaller buffers. */
    private static final int STREAM_BYTES = 2 * CHUNK_BYTES + (64 << 10);

    private static final byte[] EMPTY = RpcCodec.encodeChunk(new Chunk(ByteBuffer.allocate(0), false));

    private final SynchronousQueue<byte[]> chunks = new SynchronousQueue<>();
    private final CountDownLatch firstRead = new CountDownLatch(1);
    private volatile @Nullable Exception failure;

    /**
     * Generates the body and passes it to {@link #read} in chunks. Blocks until the client has fetched the last chunk,
     * an error occurs, or the wait for the client times out.
     *
     * @param quota limits the memory of the bodies that are being generated
     * @param client the key in that quota
     */
    public void write(ClientQuota quota, Object client, StreamingBody content) {
        try {
            // A response that is never fetched must not count against the quota.
            if (!firstRead.await(CLIENT_TIMEOUT_SECONDS, TimeUnit.SECONDS)) {
                return;
            }
            try (var _ = quota.acquire(client, streamBytes(content))) {
                var out = new ChunkOutputStream();
                content.writeTo(out);
                out.handOver(true);
            }
        } catch (InterruptedException e) {
            failure = ClientQuota.exhausted();
        } catch (IOException | RuntimeException e) {
            // An interrupt is routine: the client has left, or its memory is needed.
            failure = Thread.currentThread().isInterrupted() ? ClientQuota.exhausted() : e;
            try {
                add(EMPTY); // Wakes a waiting reader.
            } catch (IOException notFetched) {
                // The next read reports the failure.
            }
        }
    }

    /** Returns the memory that is needed while a body is streamed, in bytes. */
    private static long streamBytes(StreamingBody content) {
        byte[] whole = content.bytes();
        return STREAM_BYTES + (whole == null ? 0L : whole.length);
    }

    private void add(byte[] next) throws IOException {
        try {
            if (!chunks.offer(next, CLIENT_TIMEOUT_SECONDS, TimeUnit.SECONDS)) {
                throw new IOException("timed out waiting for the client to fetch the next chunk");
            }
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            throw new InterruptedIOException("response aborted to free memory for other requests");
        }
    }

    private final class ChunkOutputStream extends OutputStream {
        private final ByteBuffer buffer = ByteBuffer.allocate(CHUNK_BYTES);

        void handOver(boolean last) throws IOException {
            add(RpcCodec.encodeChunk(new Chunk(buffer.flip(), last)));
            buffer.clear();
        }

        @Override
        public void write(int b) throws IOException {
            write(new byte[] {(byte) b}, 0, 1);
        }

        @Override
        public void write(byte[] bytes, int from, int length) throws IOException {
            int end = from + length;
            for (int start = from; start < end; ) {
                if (!buffer.hasRemaining()) {
                    handOver(false);
                }
                int count = Math.min(end - start, buffer.remaining());
                buffer.put(bytes, start, count);
                start += count;
            }
        }
    }

    /**
     * Returns the encoded reply with the next chunk, or with an empty chunk if none is ready within five seconds.
     *
     * @throws ApiException if the body could not be generated because of an API error, such as an exhausted quota
     * @throws IOException if the body could not be generated for any other reason
     */
    public byte[] read() throws IOException, InterruptedException {
        firstRead.countDown();
        byte[] ready = failure == null ? chunks.poll(POLL_TIMEOUT_SECONDS, TimeUnit.SECONDS) : null;
        if (failure instanceof ApiException apiError) {
            throw apiError;
        }
        if (failure != null) {
            throw new IOException(failure.getMessage(), failure);
        }
        return ready == null ? EMPTY : ready;
    }
}
