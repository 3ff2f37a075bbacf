package registry.server.kv;

import java.io.IOException;
import java.io.OutputStream;
import java.util.Collection;
import java.util.List;
import java.util.TreeMap;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.Function;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import registry.api.ApiException;
import registry.api.KvPair;
import registry.api.KvWrite;
import registry.api.KvWrite.Verb;
import registry.common.acl.AccessLevel;
import registry.common.acl.Authorizer;
import registry.common.acl.CompiledPolicy;
import registry.common.acl.Permission;
import registry.common.acl.Resource;
import registry.common.client.UrlQuery;
import registry.common.util.ByteArrays;
import registry.rpc.ApiResponse;
import registry.rpc.IgnoredParams;
import registry.rpc.RouteFlag;
import registry.rpc.ServerRequest;
import registry.rpc.StreamingBody;
import registry.server.rpc.Proposer;
import registry.server.rpc.ReadPlan;
import registry.server.rpc.ServerRoute;
import registry.server.state.Keys;
import registry.server.state.State;

/**
 * The {@code /v1/kv} endpoints, modeled on Consul 1.9.8.
 *
 * @param keyListPolicy whether prefix queries require {@code key:list} on the prefix
 */
public record KvEndpoint(Proposer proposer, boolean keyListPolicy) {
    private static final String PATH = "/v1/kv/";

    public static final ServerRoute<KvEndpoint> GET = ServerRoute.query(
                    PATH,
                    KvEndpoint::check,
                    KvEndpoint::get,
                    "keys",
                    "separator",
                    "seperator",
                    "recurse",
                    "locked",
                    "complete",
                    "raw")
            .with(RouteFlag.NAMESPACED)
            .with(new GetOptions());

    public static final ServerRoute<KvEndpoint> PUT = ServerRoute.write(
                    "PUT", PATH, KvEndpoint::put, "flags", "cas", "acquire", "release")
            .with(RouteFlag.NAMESPACED, RouteFlag.VALUE_BODY, RouteFlag.FREQUENT)
            .timedAs("kvs.apply");

    public static final ServerRoute<KvEndpoint> DELETE = ServerRoute.write(
                    "DELETE", PATH, KvEndpoint::delete, "recurse", "cas")
            .with(RouteFlag.NAMESPACED, RouteFlag.FREQUENT)
            .timedAs("kvs.apply");

    public static final List<ServerRoute<KvEndpoint>> ROUTES = List.of(GET, PUT, DELETE);

    private static final class GetOptions implements ServerRoute.QueryOptions {
        @Override
        public boolean isCheap(ServerRequest request) {
            return !isPrefixQuery(request);
        }

        /**
         * Returns whether the response should carry the header that marks results as filtered by ACLs. The decision
         * depends on the request and the caller's rules but not on the stored keys, so the header does not reveal
         * whether a hidden key exists.
         */
        @Override
        public boolean reportsFiltered(CompiledPolicy rules, ServerRequest request, boolean rowsHidden) {
            Permission keys = Permission.read(Resource.KEY, request.name());
            return isPrefixQuery(request) && rules.grantsAnyWithPrefix(keys) && !rules.allowsPrefix(keys);
        }
    }

    private static boolean isPrefixQuery(ServerRequest request) {
        return request.has("keys") || request.has("recurse");
    }

    ApiResponse put(State state, Authorizer caller, ServerRequest request) {
        rejectConflictingFlags(request, "cas", "acquire", "release");
        String key = request.name("key name");
        Verb verb = Verb.SET;
        String session = null;
        if (request.has("cas")) {
            verb = Verb.CAS;
        } else if (request.has("acquire")) {
            verb = Verb.LOCK;
            session = session(request, "acquire");
            Keys.requireUuid(session, "failed session lookup");
        } else if (request.has("release")) {
            verb = Verb.UNLOCK;
            session = session(request, "release");
        }
        caller.require(Permission.write(Resource.KEY, key));
        byte[] value = request.body().length == 0 ? null : request.body();
        long flags = unsigned(request, "flags");
        return apply(request, new KvWrite(verb, key, value, flags, unsigned(request, "cas"), session));
    }

    ApiResponse delete(State state, Authorizer caller, ServerRequest request) {
        rejectConflictingFlags(request, "recurse", "cas");
        if (request.has("recurse")) {
            caller.requirePrefix(Permission.write(Resource.KEY, request.name()));
            return apply(request, new KvWrite(Verb.DELETE_TREE, request.name(), null, 0, 0, null));
        }
        String key = request.name("key name");
        caller.require(Permission.write(Resource.KEY, key));
        Verb verb = request.has("cas") ? Verb.DELETE_CAS : Verb.DELETE;
        return apply(request, new KvWrite(verb, key, null, 0, unsigned(request, "cas"), null));
    }

    /** Proposes a write and responds with whether it succeeded. */
    private ApiResponse apply(ServerRequest request, KvWrite write) {
        return ApiResponse.json(request, proposer.propose(new KvOp.Write(write)));
    }

    private static void rejectConflictingFlags(ServerRequest request, String... exclusive) {
        if (request.params().size() > 1
                && Stream.of(exclusive).filter(request::has).count() > 1) {
            var query = new UrlQuery();
            var params = new TreeMap<>(request.params());
            params.remove(IgnoredParams.PARAM);
            params.forEach((name, values) -> query.add(name, values.getFirst()));
            throw ApiException.badRequest(
                    "Conflicting flags: " + query.encoded().replaceFirst("[?]", ""));
        }
    }

    private static String session(ServerRequest request, String param) {
        String session = request.first(param);
        if (session.isEmpty()) {
            throw ApiException.rejected("missing session");
        }
        return Keys.fold(session);
    }

    private static long unsigned(ServerRequest request, String param) {
        try {
            return request.has(param) ? Long.parseUnsignedLong(request.first(param)) : 0;
        } catch (NumberFormatException e) {
            throw ApiException.rejected("Invalid %s: \"%s\", expected a number", param, request.first(param));
        }
    }

    /**
     * Authorizes a read. A single key requires {@code key:read} whether or not it exists. A prefix query instead omits
     * the keys that the caller may not read, unless {@code complete} requires {@code key:read} on the whole prefix. If
     * {@code keyListPolicy} is set, a prefix query also requires {@code key:list} on the prefix.
     */
    void check(State state, Authorizer caller, ServerRequest request) {
        if (!isPrefixQuery(request)) {
            caller.require(Permission.read(Resource.KEY, request.name()));
            return;
        }
        if (keyListPolicy) {
            caller.require(new Permission(Resource.KEY, AccessLevel.LIST, request.name()));
        }
        if (request.has("complete")) {
            caller.requirePrefix(Permission.read(Resource.KEY, request.name()));
        }
    }

    /**
     * Plans a read. {@code keys} takes precedence over {@code recurse}, and {@code raw} applies only to a single key.
     */
    public ReadPlan get(ServerRequest request) {
        String name = request.name();
        if (request.has("keys")) {
            // If no key matches a non-empty prefix, respond with 404. If the prefix is empty,
            // respond with an empty list instead.
            return tree(request, name.isEmpty(), pairs -> names(request, pairs));
        }
        if (request.has("recurse")) {
            return tree(request, false, pairs -> pairs);
        }
        request.name("key name");
        return ReadPlan.of(
                        List.of(KvTable.watchKey(name)),
                        state -> KvTable.keyIndex(state, name),
                        (state, _) -> single(request, KvTable.get(state, name)))
                .uncached();
    }

    private static ApiResponse single(ServerRequest request, @Nullable KvPair pair) {
        if (pair == null) {
            return ApiResponse.empty(404);
        }
        if (request.has("raw")) {
            // The value is untrusted, so a browser must not render it as HTML.
            return ApiResponse.json(pair.value() == null ? ByteArrays.NONE : pair.value())
                    .withContentType("text/plain")
                    .with("X-Content-Type-Options", "nosniff")
                    .with("Content-Security-Policy", "sandbox");
        }
        return ApiResponse.json(ByteArrays.NONE).withContent(new PairBody(request, pair));
    }

    private record PairBody(ServerRequest request, KvPair pair) implements StreamingBody {
        @Override
        public void writeTo(OutputStream out) throws IOException {
            request.writeJson(List.of(pair), out);
        }

        @Override
        public long minBytes() {
            return pair.value() == null ? 0 : pair.value().length * 4L / 3; // The value in Base64.
        }
    }

    private static ReadPlan tree(
            ServerRequest request, boolean mayBeEmpty, Function<Collection<KvPair>, Iterable<?>> toResponse) {
        String prefix = request.name();
        ReadPlan plan = ReadPlan.of(
                List.of(KvTable.watchTree(prefix)), state -> KvTable.treeIndex(state, prefix), (state, _) -> {
                    Collection<KvPair> pairs =
                            request.has("locked") ? KvTable.locked(state, prefix) : KvTable.list(state, prefix);
                    return pairs.isEmpty() && !mayBeEmpty ? ApiResponse.empty(404) : toResponse.apply(pairs);
                });
        // Spring Cloud Consul watches several folders one after another, and most do not exist. It relies on Consul
        // ending the query of a missing folder when a neighbor changes.
        String parent = prefix.substring(0, prefix.lastIndexOf('/', prefix.length() - 2) + 1);
        return parent.isEmpty()
                ? plan
                : plan.watching(
                        state -> List.of(KvTable.watchTree(KvTable.isMissing(state, prefix) ? parent : prefix)));
    }

    /** Returns the distinct key names, each truncated after the first separator that follows the prefix. */
    private static Iterable<String> names(ServerRequest request, Collection<KvPair> pairs) {
        // Early Consul clients misspelled this parameter.
        String separator = request.first(request.has("separator") ? "separator" : "seperator");
        int from = request.name().length();
        return () -> {
            var last = new AtomicReference<String>();
            // Keys are sorted, so duplicates are adjacent after truncation.
            return pairs.stream()
                    .map(pair -> truncateAfterSeparator(pair.key(), separator, from))
                    .filter(name -> !name.equals(last.getAndSet(name)))
                    .iterator();
        };
    }

    private static String truncateAfterSeparator(String key, String separator, int from) {
        int end = separator.isEmpty() ? -1 : key.indexOf(separator, from);
        return end < 0 ? key : key.substring(0, end + separator.length());
    }
}
