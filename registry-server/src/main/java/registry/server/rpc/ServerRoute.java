package registry.server.rpc;

import java.util.ArrayList;
import java.util.EnumSet;
import java.util.List;
import java.util.Set;
import java.util.function.BiFunction;
import org.jspecify.annotations.Nullable;
import registry.rpc.ApiResponse;
import registry.rpc.RouteFlag;
import registry.rpc.ServerRequest;
import registry.server.acl.policy.Authorizer;
import registry.server.acl.policy.Permission;
import registry.server.state.State;

/**
 * What agents ask of a server, and the function of an endpoint that answers. Most are routes of the
 * HTTP API: every agent has all of them, and passes on what is asked.
 *
 * @param <E> the endpoint
 * @param path of the URL; one without a slash at its beginning is for agents themselves, since no
 *     HTTP client can name it
 * @param params of the URL that it reads: others are not passed on
 * @param write null for a read
 * @param read null for a write
 */
public record ServerRoute<E>(
        String method,
        String path,
        Set<RouteFlag> traits,
        List<String> params,
        @Nullable Write<E> write,
        @Nullable Read<E> read) {
    /** A parameter that agents put in, whatever the URL has: the name of their node. */
    public static final String AGENT = "_agent";

    /** The same for the address of the client. */
    public static final String ADDRESS = "_ip";

    /** Answers a write, or refuses it by the rights of its caller. */
    @FunctionalInterface
    public interface Write<E> {
        ApiResponse answer(E endpoint, State state, Authorizer caller, ServerRequest request)
                throws InterruptedException;
    }

    /** Refuses a read by the rights of its caller. Not asked while access control is off. */
    @FunctionalInterface
    public interface Check<E> {
        /**
         * @throws registry.api.ApiException FORBIDDEN when the caller lacks a right
         */
        void check(E endpoint, State state, Authorizer caller, ServerRequest request);

        /** The same right for every request. */
        static <E> Check<E> needs(Permission right) {
            return (_, _, caller, _) -> caller.require(right);
        }
    }

    record Read<E>(Check<E> check, BiFunction<E, ServerRequest, ReadPlan> plan) {}

    /** The routes of one endpoint. */
    @SafeVarargs
    public static <E> List<ServerRoute<E>> all(Set<RouteFlag> traits, ServerRoute<E>... routes) {
        var all = new ArrayList<ServerRoute<E>>();
        for (ServerRoute<E> route : routes) {
            all.add(route.with(traits));
        }
        return List.copyOf(all);
    }

    /** A read whose answer holds the rows that the caller may see. */
    public static <E> ServerRoute<E> read(
            String path, BiFunction<E, ServerRequest, ReadPlan> plan, String... params) {
        return read(path, (_, _, _, _) -> {}, plan, params);
    }

    /** The same for a read that needs a right. */
    public static <E> ServerRoute<E> read(
            String path,
            Check<E> check,
            BiFunction<E, ServerRequest, ReadPlan> plan,
            String... params) {
        return new ServerRoute<>(
                "GET",
                path,
                Set.of(RouteFlag.READ),
                List.of(params),
                null,
                new Read<>(check, plan));
    }

    /** A read whose answer is made of all rows: its check alone protects them. */
    public static <E> ServerRoute<E> whole(
            String path,
            Check<E> check,
            BiFunction<E, ServerRequest, ReadPlan> plan,
            String... params) {
        return read(path, check, plan, params).with(RouteFlag.WHOLE);
    }

    /** A write, and what else the leader alone answers without being asked for an index. */
    public static <E> ServerRoute<E> write(
            String method, String path, Write<E> handler, String... params) {
        return new ServerRoute<>(method, path, Set.of(), List.of(params), handler, null);
    }

    public ServerRoute<E> with(RouteFlag trait, RouteFlag... more) {
        return with(EnumSet.of(trait, more));
    }

    private ServerRoute<E> with(Set<RouteFlag> more) {
        var all = EnumSet.noneOf(RouteFlag.class);
        all.addAll(traits);
        all.addAll(more);
        return new ServerRoute<>(method, path, all, params, write, read);
    }

    /** Whether HTTP clients can ask for it. */
    public boolean isPublic() {
        return path.startsWith("/");
    }

    /** What a {@link ServerRequest} calls it. */
    public String name() {
        return isPublic() ? method + " " + path : path;
    }
}
