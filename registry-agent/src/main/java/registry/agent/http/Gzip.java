package registry.agent.http;

import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.OutputStream;
import java.io.UncheckedIOException;
import java.util.Arrays;
import java.util.List;
import java.util.stream.Stream;
import java.util.zip.Deflater;
import java.util.zip.GZIPOutputStream;
import org.eclipse.jetty.http.HttpHeader;
import org.eclipse.jetty.server.Request;
import registry.rpc.ApiResponse;

/** Gzip compression for response bodies. */
final class Gzip {
    /** The minimum size of a body that is compressed, as in Consul 1.9.8. */
    static final int MIN_BYTES = 1400;

    /** The compression level. Even the fastest level shrinks JSON to about a tenth of its size. */
    static final int LEVEL = Deflater.BEST_SPEED;

    /** The native memory of an open compressor. */
    static final int STREAM_BYTES = 256 << 10;

    /**
     * A cache of the most recently compressed bodies. A single change can wake many blocking queries that all return
     * the same body, and the cache avoids compressing that body for each of them.
     */
    private volatile List<Zipped> recent = List.of();

    private static final int MAX_RECENT_BYTES = 1 << 20;

    private record Zipped(byte[] plain, byte[] zipped) {}

    /** Returns whether the client accepts gzip and the response is not already compressed. */
    static boolean isAccepted(Request request, ApiResponse response) {
        return !String.valueOf(response.contentType()).endsWith("gzip") && isAccepted(request);
    }

    static boolean isAccepted(Request request) {
        return ApiResponse.isAccepted(request.getHeaders().get(HttpHeader.ACCEPT_ENCODING), "gzip");
    }

    @SuppressWarnings("ReferenceEquality")
    byte[] compress(byte[] plain) {
        for (Zipped cached : recent) {
            if (cached.plain() == plain) {
                return cached.zipped();
            }
        }
        var out = new ByteArrayOutputStream(plain.length / 4 + 64);
        try (var gzip = new FastGzipStream(out)) {
            gzip.write(plain);
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
        byte[] zipped = out.toByteArray();
        if (plain.length > MAX_RECENT_BYTES) {
            return zipped;
        }
        recent = Stream.concat(Stream.of(new Zipped(plain, zipped)), recent.stream())
                .limit(3)
                .toList();
        return zipped;
    }

    /**
     * A gzip stream that applies only Huffman coding to random data, such as an encrypted value. Deflate would spend
     * most of its time on a futile search for matches.
     */
    static final class FastGzipStream extends GZIPOutputStream {
        private static final int SLICE_BYTES = 4 << 10;

        /** Each character makes up 1/64 of random Base64. Text has far more frequent ones, even in Base64. */
        private static final double MAX_RANDOM_FREQUENCY = 1.0 / 36;

        private boolean isHuffmanOnly;

        FastGzipStream(OutputStream out) throws IOException {
            super(out, 4096);
            def.setLevel(LEVEL);
        }

        @Override
        public synchronized void write(byte[] bytes, int from, int length) throws IOException {
            for (int start = from; start < from + length; start += SLICE_BYTES) {
                int count = Math.min(SLICE_BYTES, from + length - start);
                // Copies of one random value look random too, so the search must have failed first.
                boolean compressesPoorly = isHuffmanOnly || 3 * def.getBytesWritten() > 2 * def.getBytesRead();
                setHuffmanOnly(compressesPoorly && looksRandom(bytes, start, count));
                super.write(bytes, start, count);
            }
        }

        private void setHuffmanOnly(boolean enabled) throws IOException {
            if (enabled == isHuffmanOnly) {
                return;
            }
            isHuffmanOnly = enabled;
            def.setStrategy(enabled ? Deflater.HUFFMAN_ONLY : Deflater.DEFAULT_STRATEGY);
            // Drain the compressor, which would otherwise apply the previous strategy to the next input.
            for (int count = def.deflate(buf); count > 0; count = def.deflate(buf)) {
                out.write(buf, 0, count);
            }
        }

        private static boolean looksRandom(byte[] bytes, int from, int length) {
            int[] counts = new int[256];
            for (int i = from; i < from + length; i++) {
                counts[Byte.toUnsignedInt(bytes[i])]++;
            }
            // JSON and PEM repeat their markup even if their content is random.
            boolean hasMarkup = counts[0] == 0 && counts['"'] + counts['\n'] > 0;
            return !hasMarkup && Arrays.stream(counts).max().orElseThrow() <= length * MAX_RANDOM_FREQUENCY;
        }

        /** Frees the native memory without completing the stream. */
        void discard() {
            def.end();
        }
    }
}
