package registry.rpc;

import java.util.List;
import java.util.Map;
import java.util.Set;
import registry.api.ApiException;
import registry.api.Txn;
import registry.api.json.Strings;

/**
 * The size limits of a request, which are the same over HTTP and on the RPC port. They are checked before the route's
 * handler is called. For the limits on stored data, see {@code FieldLimits}.
 */
public record RequestLimits(BodyLimits bodies) {
    public static final int MAX_TOKEN_LENGTH = 1024;

    /**
     * The maximum length of the key or name in a URL path. This limit is much higher than the limits for new data, so
     * that imported data with long names can still be read and deleted. Consul limits URLs to about the same length.
     */
    static final int MAX_LOOKUP_LENGTH = 1 << 20;

    static final int MAX_PARAMETERS = 1024;
    static final int MAX_PARAMETERS_LENGTH = 128 << 10;

    /**
     * The maximum length of the RPC method name and of the client address. Both values come from the agent, not from
     * the HTTP client.
     */
    private static final int MAX_HEADER_LENGTH = 256;

    private static final int MAX_TXN_OPS = 128;
    private static final int MAX_QUOTED_LENGTH = 64;

    /**
     * Checks the size of everything in a request except its body, and rejects a body if the request is a query that
     * does not accept one. These limits are not configurable, so an agent can also apply them before it sends the
     * request to a server.
     *
     * @throws ApiException {@code BAD_REQUEST} if a limit is exceeded or the body is not allowed
     */
    public static void checkEnvelope(ServerRequest request) {
        checkLength("RPC method", request.route().name(), MAX_HEADER_LENGTH);
        checkLength("client address", request.client(), MAX_HEADER_LENGTH);
        checkLength("name in the path", request.name(), MAX_LOOKUP_LENGTH);
        // Most query routes do not accept a request body, because the body would stay in memory for
        // as long as a blocking query waits.
        RpcRoute route = request.route();
        if (request.body().length > 0 && route.kind() == RpcRoute.Kind.QUERY && !route.has(RouteFlag.QUERY_BODY)) {
            throw ApiException.badRequest("%s does not accept a request body", route.name());
        }
        if (request.token().length() > MAX_TOKEN_LENGTH) {
            throw ApiException.badRequest(
                    "Token is too long (%d > %d characters)", request.token().length(), MAX_TOKEN_LENGTH);
        }
        int count = 0;
        long length = 0;
        for (Map.Entry<String, List<String>> parameter : request.params().entrySet()) {
            for (String value : parameter.getValue()) {
                count++;
                length += parameter.getKey().length() + value.length();
            }
        }
        if (count > MAX_PARAMETERS) {
            throw ApiException.badRequest("Too many query parameters (%d > %d)", count, MAX_PARAMETERS);
        }
        if (length > MAX_PARAMETERS_LENGTH) {
            throw ApiException.badRequest(
                    "Query parameters are too long (%d > %d characters)", length, MAX_PARAMETERS_LENGTH);
        }
    }

    /**
     * Truncates a secret from a client or a definition to the length that servers accept. Some proxies add large bearer
     * tokens, and those must not cause errors while ACLs are disabled.
     */
    public static String truncateToken(String secret) {
        return Strings.truncate(secret, MAX_TOKEN_LENGTH);
    }

    /**
     * Rejects a string that is longer than {@code maxLength} characters.
     *
     * @param field the name of the request field that contains the string, for use in the error message
     * @throws ApiException {@code BAD_REQUEST} if the string is too long
     */
    public static void checkLength(String field, String value, int maxLength) {
        if (value.length() > maxLength) {
            throw ApiException.badRequest(
                    "Invalid %s: \"%s...\" is too long (%d > %d characters)",
                    field, Strings.truncate(value, MAX_QUOTED_LENGTH), value.length(), maxLength);
        }
    }

    /** Returns the maximum size of the body of an HTTP route, in bytes. */
    public int maxBodyBytes(Set<RouteFlag> flags) {
        if (flags.contains(RouteFlag.VALUE_BODY)) {
            return bodies.kvMaxValueSize();
        }
        return flags.contains(RouteFlag.TXN_BODY) ? bodies.txnMaxReqLen() : bodies.jsonMaxBodySize();
    }

    /**
     * Returns the error for a body that is larger than {@link #maxBodyBytes}. The message has the same format as
     * Consul's.
     */
    public ApiException bodyTooLarge(Set<RouteFlag> flags, long bytes) {
        String consulDocs = "https://www.consul.io/docs/agent/options.html#";
        String setting = flags.contains(RouteFlag.VALUE_BODY)
                ? consulDocs + "kv_max_value_size."
                : flags.contains(RouteFlag.TXN_BODY) ? consulDocs + "txn_max_req_len." : "limits.json_max_body_size";
        return tooLarge(
                "Request body(%d bytes) too large, max size: %d bytes. See %s", bytes, maxBodyBytes(flags), setting);
    }

    /**
     * Rejects a transaction that has more than {@code MAX_TXN_OPS} operations.
     *
     * @throws ApiException {@code TOO_LARGE} if the limit is exceeded
     */
    public static void checkTxnOps(int count) {
        if (count > MAX_TXN_OPS) {
            throw tooLarge("Transaction contains too many operations (%d > %d)", count, MAX_TXN_OPS);
        }
    }

    /**
     * Rejects a decoded transaction that has too many operations, an oversized value, or too large a total size. The
     * total size is computed from the keys and values of the KV operations. The size of the JSON is not used, because
     * the agent adds default values when it re-encodes the transaction.
     *
     * @throws ApiException {@code TOO_LARGE} if a limit is exceeded
     */
    public void checkTxn(Txn txn) {
        checkTxnOps(txn.ops().size());
        long totalBytes = 0;
        for (Txn.Op op : txn.ops()) {
            Txn.Kv kv = op.kv();
            if (kv == null) {
                continue;
            }
            int valueBytes = kv.value() == null ? 0 : kv.value().length;
            if (valueBytes > bodies.kvMaxValueSize()) {
                throw tooLarge(
                        "Value for key \"%s\" is too large (%d > %d bytes)",
                        kv.key(), valueBytes, bodies.kvMaxValueSize());
            }
            totalBytes += kv.key().length() + valueBytes;
        }
        if (totalBytes > bodies.txnMaxReqLen()) {
            throw bodyTooLarge(Set.of(RouteFlag.TXN_BODY), totalBytes);
        }
    }

    private static ApiException tooLarge(String format, Object... values) {
        return new ApiException(ApiException.Kind.TOO_LARGE, format.formatted(values));
    }
}
