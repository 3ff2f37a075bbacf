package registry.common.limit;

import java.io.UncheckedIOException;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.Function;
import registry.api.ApiException;
import registry.api.json.Json;
import registry.common.os.HeapMonitor;
import tools.jackson.core.JacksonException;
import tools.jackson.core.JsonParser;
import tools.jackson.databind.JsonNode;

/**
 * A reservation of the memory for buffering or decoding a response that contains other clients' data. The limits on
 * requests do not bound that memory: a response combines the data of many requests, and decoded JSON can be 30 times as
 * large as its text.
 *
 * <p>All reservations of a process together may take two fifths of the free heap. A reservation fails instead of
 * waiting, because a waiting caller would still hold its response. An instance is not thread-safe.
 */
public final class DecodingMemory implements AutoCloseable {
    /** The size up to which a reservation always succeeds and is not counted. */
    private static final int SMALL_BYTES = 128 << 10;

    /** The memory of a decoded JSON token, without its text. */
    private static final int TOKEN_BYTES = 48;

    private static final AtomicLong TOTAL = new AtomicLong();

    private long bytes;
    private long countedBytes;
    private long limit;

    /** Like {@link Json#read(byte[], Class)}, with the limit of {@link #decode}. */
    public static <T> T read(byte[] json, Class<T> type) {
        return decode(json, body -> Json.read(body, type));
    }

    /** Like {@link Json#tree(byte[])}, with the limit of {@link #decode}. */
    public static JsonNode tree(byte[] json) {
        return decode(json, Json::tree);
    }

    /**
     * Runs a decoder while the memory for its result is reserved.
     *
     * @throws ApiException of kind {@code TOO_LARGE} if the result might not fit
     */
    public static <T> T decode(byte[] json, Function<byte[], T> decoder) {
        if (json.length <= SMALL_BYTES / TOKEN_BYTES) {
            return decoder.apply(json);
        }
        try (var memory = new DecodingMemory();
                JsonParser parser = Json.mapper().createParser(json)) {
            memory.reserveFor(parser);
            return decoder.apply(json);
        } catch (JacksonException e) {
            throw new UncheckedIOException(Json.checked(e));
        }
    }

    /** Returns the approximate memory of the parser's current token after decoding. */
    public static int tokenBytes(JsonParser parser) {
        return TOKEN_BYTES + parser.getStringLength();
    }

    /**
     * Reads a parser to its end, and reserves the memory for decoding the same tokens.
     *
     * @throws ApiException of kind {@code TOO_LARGE} if they do not fit
     * @throws JacksonException if the input is not valid JSON
     */
    public void reserveFor(JsonParser parser) {
        while (parser.nextToken() != null) {
            reserve(tokenBytes(parser));
        }
    }

    /**
     * Adds to this reservation.
     *
     * @throws ApiException of kind {@code TOO_LARGE} if the bytes do not fit
     */
    public void reserve(int moreBytes) {
        bytes += moreBytes;
        if (bytes - countedBytes <= SMALL_BYTES) {
            return;
        }
        if (countedBytes == 0) {
            HeapMonitor heap = HeapMonitor.ofProcess();
            limit = (Runtime.getRuntime().maxMemory() - heap.max() / 100 * heap.percent()) / 5 * 2;
        }
        long total = TOTAL.addAndGet(bytes - countedBytes);
        countedBytes = bytes;
        if (total > limit) {
            throw new ApiException(
                    ApiException.Kind.TOO_LARGE,
                    "response exceeds the %d MiB free for decoding; reduce the data or raise the heap"
                            .formatted(limit >> 20));
        }
    }

    @Override
    public void close() {
        TOTAL.addAndGet(-countedBytes);
        countedBytes = 0;
    }
}
