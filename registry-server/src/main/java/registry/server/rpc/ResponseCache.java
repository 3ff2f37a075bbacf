package registry.server.rpc;

import java.util.List;
import java.util.Map;
import org.jspecify.annotations.Nullable;
import registry.common.acl.CompiledPolicy;
import registry.common.util.BoundedCache;
import registry.rpc.ApiResponse;
import registry.rpc.RouteFlag;
import registry.rpc.RpcRoute;
import registry.rpc.ServerRequest;
import registry.rpc.StreamingBody;

/**
 * A cache of responses, keyed by the request and the {@linkplain CompiledPolicy#fingerprint fingerprint} of the
 * caller's ACL rules. An entry is valid while the index of its {@link ReadPlan} and the {@link #FORGOTTEN} index are
 * unchanged. Both requests and responses count toward the size limit in bytes.
 */
public final class ResponseCache {
    /**
     * The index scope of the newest deletion whose tombstone has expired. The index of a prefix can then return to that
     * of a cached response that still contains the deleted key.
     */
    public static final String FORGOTTEN = "tombstones-reaped";

    private record Key(RpcRoute route, String name, Map<String, List<String>> params, String fingerprint) {}

    private record Entry(long version, ApiResponse response) {}

    /**
     * The maximum body size of a response that counts as small. This is enough for about a hundred instances or keys.
     */
    private static final int MAX_SMALL_BYTES = 64 << 10;

    /**
     * The placeholder that is cached instead of the body of a large response. The real body references the
     * {@code State} from which it is generated. Caching the body would keep that entire state in memory.
     */
    private static final StreamingBody LARGE_BODY_PLACEHOLDER = out -> {
        throw new IllegalStateException(
                "cannot send a cache placeholder: the body of a large response must be generated again");
    };

    private final long maxEntryBytes;
    private final BoundedCache<Key, Entry> entries;

    ResponseCache(long maxBytes) {
        maxEntryBytes = maxBytes / 4;
        entries = new BoundedCache<>(maxBytes);
    }

    @Nullable
    ApiResponse get(ServerRequest request, CompiledPolicy rules, long version) {
        Entry entry = entries.get(key(request, rules));
        return entry == null || entry.version != version ? null : entry.response;
    }

    void put(ServerRequest request, CompiledPolicy rules, long version, ApiResponse response) {
        long bytes = request.heapBytes() + rules.fingerprint().length() + response.body().length;
        // The body is not part of the key, so a query with a body is never cached.
        if (bytes <= maxEntryBytes && !request.route().has(RouteFlag.QUERY_BODY)) {
            ApiResponse cached = response.content() == null ? response : response.withContent(LARGE_BODY_PLACEHOLDER);
            entries.put(key(request, rules), new Entry(version, cached), bytes);
        }
    }

    /** Returns whether the most recently cached response to a request was small. That response may be out of date. */
    boolean isSmall(ServerRequest request, CompiledPolicy rules) {
        Entry entry = entries.get(key(request, rules));
        return entry != null && entry.response.content() == null && entry.response.body().length <= MAX_SMALL_BYTES;
    }

    public void clear() {
        entries.clear();
    }

    private static Key key(ServerRequest request, CompiledPolicy rules) {
        return new Key(request.route(), request.name(), request.params(), rules.fingerprint());
    }
}
