package registry.rpc;

import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.function.Consumer;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;
import registry.api.ApiException;
import registry.api.json.Json;
import registry.common.util.ByteArrays;

/** The encoding of RPC frame bodies, as described in {@code docs/internals/rpc.md}. */
public final class RpcCodec {
    public static final byte ASK = 1;
    public static final byte PIECE = 2;
    public static final byte DROP = 3;
    public static final byte STATUS = 4;

    /** The maximum request size. Larger requests are rejected without being buffered. */
    public static final int MAX_REQUEST_BYTES = 4 << 20;

    /** The upper limit for the wait time of a blocking query. */
    private static final Duration MAX_WAIT = Duration.ofDays(1);

    private static final byte FORWARDED = 1;
    private static final byte NUMBERED = 2;

    private static final byte STREAMED = 4;
    private static final byte RETRY = 8;
    private static final int ASK_HEAD = 1 + 1 + 1 + Integer.BYTES + 3 * Long.BYTES;

    private static final byte KNOWN_LEADER = 1;
    private static final byte FILTERED = 2;
    private static final byte IN_PIECES = 4;
    private static final int ANSWER_HEAD = 1 + 1 + Short.BYTES + 2 * Long.BYTES;

    private static final byte FINE = 0;
    private static final byte ERROR = 1;
    private static final Consistency[] CONSISTENCIES = Consistency.values();
    private static final RpcRoute.Kind[] ROUTE_KINDS = RpcRoute.Kind.values();

    private RpcCodec() {}

    /** An exception indicating that a frame body is not valid for its frame type. */
    public static final class MalformedFrameException extends Exception {
        private static final long serialVersionUID = 1L;

        MalformedFrameException(Throwable cause) {
            super(cause);
        }
    }

    /**
     * One attempt of a request, as sent over the network.
     *
     * @param forwarded whether a server has forwarded the request, in which case it must not be
     *     forwarded again
     * @param leaderWaitMillis how long the receiver may wait for a leader
     * @param id the sender's ID for this attempt, used to cancel it or to fetch a streaming
     *     response
     * @param write the ID used to deduplicate a write, or null if the request has none
     */
    public record RpcRequest(
            boolean forwarded,
            int patienceMillis,
            long id,
            @Nullable RequestId write,
            ServerRequest request) {
        public byte[] bytes() {
            int flags =
                    (forwarded ? FORWARDED : 0)
                            | (write == null ? 0 : NUMBERED)
                            | (write != null && write.isRetry() ? RETRY : 0)
                            | (request.streamed() ? STREAMED : 0);
            var texts = new ArrayList<String>();
            texts.addAll(
                    List.of(
                            request.route().name(),
                            request.name(),
                            request.token(),
                            request.client()));
            request.params()
                    .forEach((name, values) ->
                            values.forEach(value -> {
                                texts.add(name);
                                texts.add(value);
                            }));
            byte[] number =
                    write == null
                            ? ByteArrays.NONE
                            : ByteArrays.of(write.client(), write.number(), write.oldest());
            return join(
                    ASK_HEAD,
                    out ->
                            out.put((byte) flags)
                                    .put((byte) request.route().kind().ordinal())
                                    .put((byte) request.consistency().ordinal())
                                    .putInt(patienceMillis)
                                    .putLong(id)
                                    .putLong(request.minIndex())
                                    .putLong(request.maxWait().toNanos()),
                    texts,
                    number,
                    request.body());
        }

        public static RpcRequest of(byte[] bytes, RpcRoute.Lookup routes)
                throws MalformedFrameException {
            return read(
                    bytes,
                    in -> {
                        byte flags = in.get();
                        RpcRoute.Kind kind = ROUTE_KINDS[in.get()];
                        Consistency consistency = CONSISTENCIES[in.get()];
                        int patience = in.getInt();
                        long id = in.getLong();
                        long index = in.getLong();
                        Duration wait =
                                Duration.ofNanos(Math.clamp(in.getLong(), 0, MAX_WAIT.toNanos()));
                        List<String> texts = texts(in);
                        Map<String, List<String>> params = new TreeMap<>();
                        for (int at = 4; at < texts.size(); at += 2) {
                            params.computeIfAbsent(texts.get(at), _ -> new ArrayList<>(1))
                                    .add(texts.get(at + 1));
                        }
                        RequestId write =
                                (flags & NUMBERED) == 0
                                        ? null
                                        : new RequestId(
                                                ByteArrays.text(in),
                                                in.getLong(),
                                                in.getLong(),
                                                (flags & RETRY) != 0);
                        return new RpcRequest(
                                (flags & FORWARDED) != 0,
                                patience,
                                id,
                                write,
                                new ServerRequest(
                                        route(routes, texts.get(0), kind),
                                        texts.get(1),
                                        params,
                                        consistency,
                                        index,
                                        wait,
                                        new Credential.Token(texts.get(2)),
                                        (flags & STREAMED) != 0,
                                        texts.get(3),
                                        ByteArrays.rest(in)));
                    });
        }
    }

    private static RpcRoute route(RpcRoute.Lookup routes, String name, RpcRoute.Kind kind) {
        RpcRoute declared = routes.find(name);
        return declared != null && declared.kind() == kind
                ? declared
                : new RpcRoute.Unknown(name, kind);
    }

    /**
     * Encodes a fixed-size header, a string count, the length-prefixed strings, and any trailing
     * byte arrays.
     */
    private static byte[] join(
            int headBytes, Consumer<ByteBuffer> head, List<String> texts, byte[]... more) {
        byte[][] all = new byte[texts.size()][];
        int length = headBytes + Short.BYTES;
        for (int at = 0; at < all.length; at++) {
            all[at] = texts.get(at).getBytes(StandardCharsets.UTF_8);
            length += Integer.BYTES + all[at].length;
        }
        for (byte[] each : more) {
            length += each.length;
        }
        ByteBuffer out = ByteBuffer.allocate(length);
        head.accept(out);
        out.putShort((short) all.length);
        for (byte[] text : all) {
            out.putInt(text.length).put(text);
        }
        for (byte[] each : more) {
            out.put(each);
        }
        return out.array();
    }

    private static List<String> texts(ByteBuffer in) {
        int count = in.getShort();
        var texts = new ArrayList<String>(Math.clamp(count, 0, 16));
        for (int n = 0; n < count; n++) {
            int length = in.getInt();
            int from = in.position();
            // Advancing the position first rejects an out-of-range length before memory is
            // allocated.
            in.position(from + length);
            texts.add(new String(in.array(), from, length, StandardCharsets.UTF_8));
        }
        return texts;
    }

    private static <T> T read(byte[] bytes, Function<ByteBuffer, T> form)
            throws MalformedFrameException {
        try {
            return form.apply(ByteBuffer.wrap(bytes));
        } catch (ApiException e) {
            throw e;
        } catch (RuntimeException e) {
            throw new MalformedFrameException(e);
        }
    }

    /** Decodes the attempt ID from the body of a cancel or chunk request. */
    public static long number(byte[] bytes) throws MalformedFrameException {
        return read(bytes, ByteBuffer::getLong);
    }

    public static byte[] answer(ApiResponse answer) {
        ApiResponse.QueryMeta known = answer.known();
        int flags =
                (known.leader() ? KNOWN_LEADER : 0)
                        | (known.filtered() ? FILTERED : 0)
                        | (answer.content() == null ? 0 : IN_PIECES);
        var texts = new ArrayList<String>();
        if (answer.contentType() != null) {
            texts.add(answer.contentType());
            answer.headers().forEach(line -> texts.addAll(List.of(line.name(), line.value())));
        }
        return join(
                ANSWER_HEAD,
                out ->
                        out.put(FINE)
                                .put((byte) flags)
                                .putShort((short) answer.status())
                                .putLong(known.index())
                                .putLong(known.lastContactMillis()),
                texts,
                answer.body());
    }

    /**
     * Decodes a response.
     *
     * @param chunks fetches the body if the response is streamed
     * @throws ApiException if the frame contains an error
     */
    public static ApiResponse answer(byte[] bytes, StreamingBody pieces)
            throws MalformedFrameException {
        return read(
                bytes,
                in -> {
                    requireFine(in);
                    byte flags = in.get();
                    int status = in.getShort();
                    long index = in.getLong();
                    long lastContact = in.getLong();
                    List<String> texts = texts(in);
                    var headers = new ArrayList<Header>(texts.size() / 2);
                    for (int at = 1; at < texts.size(); at += 2) {
                        headers.add(new Header(texts.get(at), texts.get(at + 1)));
                    }
                    return new ApiResponse(
                            status,
                            texts.isEmpty() ? null : texts.getFirst(),
                            ByteArrays.rest(in),
                            headers,
                            (flags & IN_PIECES) == 0 ? null : pieces,
                            new ApiResponse.QueryMeta(
                                    (flags & FILTERED) != 0,
                                    index,
                                    (flags & KNOWN_LEADER) != 0,
                                    lastContact));
                });
    }

    public static byte[] piece(ChunkWriter.Piece piece) {
        return ByteArrays.of(FINE, (byte) (piece.last() ? 1 : 0), piece.bytes());
    }

    public static ChunkWriter.Piece piece(byte[] bytes) throws MalformedFrameException {
        return read(
                bytes,
                in -> {
                    requireFine(in);
                    boolean last = in.get() != 0;
                    return new ChunkWriter.Piece(ByteArrays.rest(in), last);
                });
    }

    public static byte[] status(RemoteServer.Status status) {
        return ByteArrays.of(FINE, Json.write(status));
    }

    public static RemoteServer.Status status(byte[] bytes) throws MalformedFrameException {
        return read(
                bytes,
                in -> {
                    requireFine(in);
                    return Json.read(
                            bytes, in.position(), in.remaining(), RemoteServer.Status.class);
                });
    }

    public static byte[] error(ApiException error) {
        return ByteArrays.of(
                ERROR, error.kind().name(), error.text().getBytes(StandardCharsets.UTF_8));
    }

    private static void requireFine(ByteBuffer in) {
        if (in.get() != FINE) {
            ApiException.Kind kind = kind(ByteArrays.text(in));
            throw new ApiException(kind, new String(ByteArrays.rest(in), StandardCharsets.UTF_8));
        }
    }

    /**
     * Parses an error kind. An unknown kind, which a newer server may send, is mapped to {@code
     * INTERNAL}.
     */
    private static ApiException.Kind kind(String name) {
        return Arrays.stream(ApiException.Kind.values())
                .filter(kind -> kind.name().equals(name))
                .findFirst()
                .orElse(ApiException.Kind.INTERNAL);
    }
}
