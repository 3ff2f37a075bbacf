package registry.server.rpc;

import java.util.List;
import java.util.function.ToLongFunction;
import org.jspecify.annotations.Nullable;
import registry.common.util.ByteArrays;
import registry.rpc.ApiResponse;
import registry.rpc.ServerRequest;
import registry.rpc.acl.Authorizer;
import registry.server.state.State;

/**
 * A read that a feature has prepared, so that it can be answered from any state.
 *
 * <p>Two rules make blocking and caching correct. {@code index} never decreases from one state to
 * the next, and grows whenever the answer changes: an equal index means an equal answer. Every
 * change of the answer touches one of the {@code watches}; the index may grow without a change.
 *
 * @param watches prefixes of the paths whose change may change the answer; without any, nobody can
 *     wait for another answer
 * @param index of the answer; 0 when there was never any data
 * @param cached whether the answer is expensive enough to be cached
 */
public record ReadPlan(
        List<String> watches, ToLongFunction<State> index, ForCaller answer, boolean cached) {
    /**
     * Makes the answer for one caller: a value, which is sent as JSON, or an {@link ApiResponse},
     * of which {@link BlockingQueries} sets the index and what the server knows.
     */
    @FunctionalInterface
    public interface ForCaller {
        /**
         * @param state holds only what the caller may see, unless the method says otherwise
         * @param caller counts only if the answer depends on more than these rows
         */
        @Nullable Object answer(State state, Authorizer caller);
    }

    /** A read of what has the index of one scope; its answers are cached. */
    public static ReadPlan of(String scope, ForCaller answer) {
        return of(List.of(scope), state -> state.index(scope), answer);
    }

    public static ReadPlan of(List<String> watches, ToLongFunction<State> index, ForCaller answer) {
        return new ReadPlan(watches, index, answer, true);
    }

    /** A read that nobody waits for and that is made anew each time. */
    public static ReadPlan now(ForCaller answer) {
        return of(List.of(), State::index, answer).uncached();
    }

    /**
     * The same read without the cache, for answers that also change without a change of the index.
     */
    public ReadPlan uncached() {
        return new ReadPlan(watches, index, answer, false);
    }

    long index(State state) {
        return index.applyAsLong(state);
    }

    ApiResponse answer(State state, Authorizer caller, ServerRequest request) {
        Object value = answer.answer(state, caller);
        return value instanceof ApiResponse made
                ? made
                : ApiResponse.json(ByteArrays.NONE)
                        .withContent(out -> request.writeJson(value, out));
    }
}
