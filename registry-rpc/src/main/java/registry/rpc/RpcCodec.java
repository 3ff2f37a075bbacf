package registry.rpc;

import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.TreeMap;
import java.util.function.Consumer;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;
import registry.api.ApiException;
import registry.api.json.Json;
import registry.common.util.ByteArrays;

/** The encoding of RPC frame bodies, as described in {@code docs/internals/rpc.md}. */
public final class RpcCodec {
    public static final byte REQUEST = 1;
    public static final byte FETCH_CHUNK = 2;
    public static final byte CANCEL = 3;
    public static final byte STATUS = 4;

    /** The maximum size of an encoded request. Larger requests are rejected without being buffered. */
    public static final int MAX_REQUEST_BYTES = 4 << 20;

    /** The upper limit for the wait time of a blocking query. */
    private static final Duration MAX_WAIT = Duration.ofDays(1);

    private static final byte FORWARDED = 1;
    private static final byte HAS_REQUEST_ID = 2;

    private static final byte STREAMED = 4;
    private static final byte RETRY = 8;

    /** The flags, route kind and consistency, the leader wait, and the attempt ID, index and wait time. */
    private static final int REQUEST_HEADER_BYTES = 3 * Byte.BYTES + Integer.BYTES + 3 * Long.BYTES;

    // The positions of a request's strings. The parameters are pairs of name and value.
    private static final int ROUTE_POSITION = 0;
    private static final int NAME_POSITION = 1;
    private static final int TOKEN_POSITION = 2;
    private static final int CLIENT_POSITION = 3;
    private static final int FIRST_PARAM_POSITION = 4;

    private static final byte KNOWN_LEADER = 1;
    private static final byte FILTERED = 2;
    private static final byte CHUNKED = 4;

    /** The outcome and flags, the HTTP status, and the index and last contact. */
    private static final int RESPONSE_HEADER_BYTES = 2 * Byte.BYTES + Short.BYTES + 2 * Long.BYTES;

    /** The outcome, and the flag that marks the last chunk. */
    private static final int CHUNK_HEADER_BYTES = 2 * Byte.BYTES;

    private static final byte OK = 0;
    private static final byte ERROR = 1;
    private static final Consistency[] CONSISTENCIES = Consistency.values();
    private static final RpcRoute.Kind[] ROUTE_KINDS = RpcRoute.Kind.values();

    private RpcCodec() {}

    public static final class MalformedFrameException extends Exception {
        MalformedFrameException(Throwable cause) {
            super(cause);
        }
    }

    /**
     * One attempt of a request, as sent over the network.
     *
     * @param forwarded whether a server has forwarded the request, in which case it must not be forwarded again
     * @param leaderWaitMillis how long the receiver may wait for a leader
     * @param id the sender's ID for this attempt, used to cancel it or to fetch a streaming response
     * @param write the ID used to deduplicate a write, or null if the request has none
     */
    public record RpcRequest(
            boolean forwarded,
            int leaderWaitMillis,
            long id,
            @Nullable RequestId write,
            ServerRequest request) {
        public byte[] bytes() {
            int flags = (forwarded ? FORWARDED : 0)
                    | (write == null ? 0 : HAS_REQUEST_ID)
                    | (write != null && write.isRetry() ? RETRY : 0)
                    | (request.streamed() ? STREAMED : 0);
            var strings = new ArrayList<String>();
            strings.addAll(List.of(request.route().name(), request.name(), request.token(), request.client()));
            request.params()
                    .forEach((name, values) -> values.forEach(value -> {
                        strings.add(name);
                        strings.add(value);
                    }));
            byte[] requestIdBytes =
                    write == null ? ByteArrays.NONE : ByteArrays.of(write.client(), write.number(), write.oldest());
            return join(
                    REQUEST_HEADER_BYTES,
                    out -> out.put((byte) flags)
                            .put((byte) request.route().kind().ordinal())
                            .put((byte) request.consistency().ordinal())
                            .putInt(leaderWaitMillis)
                            .putLong(id)
                            .putLong(request.minIndex())
                            .putLong(request.maxWait().toNanos()),
                    strings,
                    requestIdBytes,
                    request.body());
        }

        public static RpcRequest of(byte[] bytes, RpcRoute.Lookup routes) throws MalformedFrameException {
            return read(bytes, in -> {
                byte flags = in.get();
                RpcRoute.Kind kind = ROUTE_KINDS[in.get()];
                Consistency consistency = CONSISTENCIES[in.get()];
                int leaderWaitMillis = in.getInt();
                long id = in.getLong();
                long index = in.getLong();
                Duration wait = Duration.ofNanos(Math.clamp(in.getLong(), 0, MAX_WAIT.toNanos()));
                List<String> strings = readStrings(in);
                Map<String, List<String>> params = new TreeMap<>();
                for (int i = FIRST_PARAM_POSITION; i < strings.size(); i += 2) {
                    params.computeIfAbsent(strings.get(i), _ -> new ArrayList<>(1))
                            .add(strings.get(i + 1));
                }
                RequestId write = (flags & HAS_REQUEST_ID) == 0
                        ? null
                        : new RequestId(ByteArrays.readString(in), in.getLong(), in.getLong(), (flags & RETRY) != 0);
                return new RpcRequest(
                        (flags & FORWARDED) != 0,
                        leaderWaitMillis,
                        id,
                        write,
                        new ServerRequest(
                                route(routes, strings.get(ROUTE_POSITION), kind),
                                strings.get(NAME_POSITION),
                                params,
                                consistency,
                                index,
                                wait,
                                new Credential.Token(strings.get(TOKEN_POSITION)),
                                (flags & STREAMED) != 0,
                                strings.get(CLIENT_POSITION),
                                ByteArrays.readRemaining(in)));
            });
        }
    }

    private static RpcRoute route(RpcRoute.Lookup routes, String name, RpcRoute.Kind kind) {
        RpcRoute declared = routes.find(name);
        return declared != null && declared.kind() == kind ? declared : new RpcRoute.Unknown(name, kind);
    }

    /** Encodes a fixed-size header, a string count, the length-prefixed strings, and any trailing byte arrays. */
    private static byte[] join(int headerBytes, Consumer<ByteBuffer> header, List<String> strings, byte[]... trailers) {
        byte[][] encoded = new byte[strings.size()][];
        int length = headerBytes + Short.BYTES;
        for (int i = 0; i < encoded.length; i++) {
            encoded[i] = strings.get(i).getBytes(StandardCharsets.UTF_8);
            length += Integer.BYTES + encoded[i].length;
        }
        for (byte[] trailer : trailers) {
            length += trailer.length;
        }
        ByteBuffer out = ByteBuffer.allocate(length);
        header.accept(out);
        out.putShort((short) encoded.length);
        for (byte[] text : encoded) {
            out.putInt(text.length).put(text);
        }
        for (byte[] trailer : trailers) {
            out.put(trailer);
        }
        return out.array();
    }

    private static List<String> readStrings(ByteBuffer in) {
        int count = in.getShort();
        var strings = new ArrayList<String>(Math.clamp(count, 0, 16));
        for (int n = 0; n < count; n++) {
            int length = in.getInt();
            int from = in.position();
            // Advance the position first, so that an out-of-range length fails before any memory is allocated.
            in.position(from + length);
            strings.add(new String(in.array(), in.arrayOffset() + from, length, StandardCharsets.UTF_8));
        }
        return strings;
    }

    private static <T> T read(byte[] bytes, Function<ByteBuffer, T> decoder) throws MalformedFrameException {
        try {
            return decoder.apply(ByteBuffer.wrap(bytes));
        } catch (ApiException e) {
            throw e;
        } catch (RuntimeException e) {
            throw new MalformedFrameException(e);
        }
    }

    /** Decodes the attempt ID from the body of a cancel or chunk request. */
    public static long decodeAttemptId(byte[] bytes) throws MalformedFrameException {
        return read(bytes, ByteBuffer::getLong);
    }

    public static byte[] encodeResponse(ApiResponse response) {
        ApiResponse.QueryMeta meta = response.queryMeta();
        int flags = (meta.leader() ? KNOWN_LEADER : 0)
                | (meta.filtered() ? FILTERED : 0)
                | (response.content() == null ? 0 : CHUNKED);
        var strings = new ArrayList<String>();
        if (response.contentType() != null || !response.headers().isEmpty()) {
            strings.add(Objects.requireNonNullElse(response.contentType(), ""));
            response.headers().forEach(header -> strings.addAll(List.of(header.name(), header.value())));
        }
        return join(
                RESPONSE_HEADER_BYTES,
                out -> out.put(OK)
                        .put((byte) flags)
                        .putShort((short) response.status())
                        .putLong(meta.index())
                        .putLong(meta.lastContactMillis()),
                strings,
                response.body());
    }

    /**
     * Decodes a response.
     *
     * @param chunks fetches the body if the response is streamed
     * @throws ApiException if the frame contains an error
     */
    public static ApiResponse decodeResponse(byte[] bytes, StreamingBody chunks) throws MalformedFrameException {
        return read(bytes, in -> {
            throwIfError(in);
            byte flags = in.get();
            int status = in.getShort();
            long index = in.getLong();
            long lastContact = in.getLong();
            List<String> strings = readStrings(in);
            var headers = new ArrayList<Header>(strings.size() / 2);
            for (int i = 1; i < strings.size(); i += 2) {
                headers.add(new Header(strings.get(i), strings.get(i + 1)));
            }
            return new ApiResponse(
                    status,
                    strings.isEmpty() || strings.getFirst().isEmpty() ? null : strings.getFirst(),
                    ByteArrays.readRemaining(in),
                    headers,
                    (flags & CHUNKED) == 0 ? null : chunks,
                    new ApiResponse.QueryMeta(
                            (flags & FILTERED) != 0, index, (flags & KNOWN_LEADER) != 0, lastContact));
        });
    }

    public static byte[] encodeChunk(ChunkWriter.Chunk chunk) {
        ByteBuffer out = ByteBuffer.allocate(CHUNK_HEADER_BYTES + chunk.bytes().remaining());
        out.put(OK).put((byte) (chunk.last() ? 1 : 0)).put(chunk.bytes().duplicate());
        return out.array();
    }

    /** Decodes a chunk, whose content is a view of {@code bytes}. */
    public static ChunkWriter.Chunk decodeChunk(byte[] bytes) throws MalformedFrameException {
        return read(bytes, in -> {
            throwIfError(in);
            boolean last = in.get() != 0;
            return new ChunkWriter.Chunk(in.slice(), last);
        });
    }

    public static byte[] encodeStatus(RemoteServer.Status status) {
        return ByteArrays.of(OK, Json.write(status));
    }

    public static RemoteServer.Status decodeStatus(byte[] bytes) throws MalformedFrameException {
        return read(bytes, in -> {
            throwIfError(in);
            return Json.read(bytes, in.position(), in.remaining(), RemoteServer.Status.class);
        });
    }

    public static byte[] error(ApiException error) {
        return ByteArrays.of(ERROR, error.kind().name(), error.text().getBytes(StandardCharsets.UTF_8));
    }

    private static void throwIfError(ByteBuffer in) {
        if (in.get() != OK) {
            ApiException.Kind kind = kind(ByteArrays.readString(in));
            throw new ApiException(kind, new String(ByteArrays.readRemaining(in), StandardCharsets.UTF_8));
        }
    }

    /** Parses an error kind. An unknown kind, which a newer server may send, is mapped to {@code INTERNAL}. */
    private static ApiException.Kind kind(String name) {
        return Arrays.stream(ApiException.Kind.values())
                .filter(kind -> kind.name().equals(name))
                .findFirst()
                .orElse(ApiException.Kind.INTERNAL);
    }
}
