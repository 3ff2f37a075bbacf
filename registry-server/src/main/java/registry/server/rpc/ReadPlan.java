package registry.server.rpc;

import java.util.List;
import java.util.function.Function;
import java.util.function.ToLongFunction;
import org.jspecify.annotations.Nullable;
import registry.common.acl.Authorizer;
import registry.common.util.ByteArrays;
import registry.rpc.ApiResponse;
import registry.rpc.ServerRequest;
import registry.server.state.State;

/**
 * A validated read that can be evaluated against any state.
 *
 * <p>Blocking queries and caching depend on two rules. First, every change of the result touches one of the
 * {@code watches}. Second, {@code index} increases whenever the result changes for the same ACL rules. It may also
 * increase without a change. It decreases only if the deletion that it reported becomes
 * {@linkplain ResponseCache#FORGOTTEN forgotten}.
 *
 * @param watches the path prefixes whose changes may affect the result; if empty, the read never blocks
 * @param index computes the index of the result, which is 0 if there has never been any data
 * @param query computes the result
 * @param cached whether the response may be cached
 * @param watchSelector see {@link #watching}; null if the query always waits on {@code watches}
 */
public record ReadPlan(
        List<String> watches,
        ToLongFunction<State> index,
        Query query,
        boolean cached,
        @Nullable Function<State, List<String>> watchSelector) {
    /**
     * A function that computes the result for one caller: either a value to send as JSON, or an {@link ApiResponse}.
     * {@link ReadResponder} adds the query metadata.
     */
    @FunctionalInterface
    public interface Query {
        /**
         * Computes the result of the read from the given state.
         *
         * @param state a view of the state that contains only the rows that the caller may read. For an unfiltered
         *     route, it contains all rows.
         * @param caller the caller's permissions, for ACL checks that row filtering does not cover
         */
        @Nullable
        Object evaluate(State state, Authorizer caller);
    }

    /** Returns a cacheable read that watches one index scope, such as a table, and reports the index of that scope. */
    public static ReadPlan of(String scope, Query query) {
        return of(List.of(scope), state -> state.index(scope), query);
    }

    public static ReadPlan of(List<String> watches, ToLongFunction<State> index, Query query) {
        return new ReadPlan(watches, index, query, true, null);
    }

    /** Returns a read that never blocks and is never cached. */
    public static ReadPlan now(Query query) {
        return of(List.of(), State::index, query).uncached();
    }

    /**
     * Returns a copy of this read that bypasses the cache, for example because its result can change while its index
     * does not.
     */
    public ReadPlan uncached() {
        return new ReadPlan(watches, index, query, false, watchSelector);
    }

    /**
     * Returns a copy of this read whose watches depend on the data.
     *
     * @param selector returns paths that cover at least {@code watches}. It is called once, when a blocking query
     *     starts, with the rows that the caller may read.
     */
    public ReadPlan watching(Function<State, List<String>> selector) {
        return new ReadPlan(watches, index, query, cached, selector);
    }

    long index(State state) {
        return index.applyAsLong(state);
    }

    /**
     * Returns the index of all ACL data if the read watches that data, and otherwise 0. An agent that is between two
     * queries for a token thereby notices a change to the token's policies.
     */
    long aclIndex(State state) {
        return watchesAcls() ? state.index(TokenResolver.SCOPE) : 0;
    }

    boolean watchesAcls() {
        return watches.contains(TokenResolver.SCOPE);
    }

    ApiResponse respond(State state, Authorizer caller, ServerRequest request) {
        Object value = query.evaluate(state, caller);
        return value instanceof ApiResponse response
                ? response
                : ApiResponse.json(ByteArrays.NONE).withContent(out -> request.writeJson(value, out));
    }
}
