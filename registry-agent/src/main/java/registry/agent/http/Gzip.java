package registry.agent.http;

import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.OutputStream;
import java.io.UncheckedIOException;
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

    /** A gzip stream at {@link #LEVEL}. */
    static final class FastGzipStream extends GZIPOutputStream {
        FastGzipStream(OutputStream out) throws IOException {
            super(out, 4096);
            def.setLevel(LEVEL);
        }

        /** Frees the native memory without completing the stream. */
        void discard() {
            def.end();
        }
    }
}
