package registry.agent.rpc;

import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.TreeMap;
import java.util.concurrent.Callable;
import java.util.concurrent.ExecutorCompletionService;
import java.util.concurrent.Executors;
import org.jspecify.annotations.Nullable;
import registry.api.ApiException;
import registry.rpc.ApiResponse;
import registry.rpc.ServerClient;
import registry.rpc.ServerRequest;
import registry.server.catalog.CatalogEndpoint;
import registry.server.health.HealthEndpoint;

/**
 * What {@code ?dc=any} asks for the instances of a service: the own datacenter, or else the nearest
 * one with a passing instance. Other reads go to the own one, writes are refused.
 *
 * <p>The lowest bits of an index say which datacenter it is of, so that another datacenter always
 * means another index.
 */
public record FailoverServerClient(ServerClient serverClient) implements ServerClient.Forwarding {
    private static final String NAME = "any";
    private static final int BITS = 6;
    private static final int MOST = (1 << BITS) - 1;

    public static boolean isKnown(ServerClient own, String datacenter) {
        return datacenter.equals(NAME) || own.datacenters().contains(datacenter);
    }

    @Override
    public ApiResponse call(ServerRequest request) throws InterruptedException {
        // One that is really called so comes first.
        if (!request.datacenter().equals(NAME) || datacenters().contains(NAME)) {
            return serverClient.call(request);
        }
        if (request.isWrite()) {
            throw ApiException.badRequest("dc=any is for reads only");
        }
        ServerRequest wanted = request.in("");
        if (wanted.route() != HealthEndpoint.SERVICE && wanted.route() != CatalogEndpoint.SERVICE) {
            return serverClient.call(wanted);
        }
        ServerRequest probe = probe(wanted);
        Found found = find(probe, wanted.maxWait());
        if (wanted.minIndex() > 0 && (wanted.minIndex() & MOST) == found.place().code()) {
            var reads = new ArrayList<Callable<ApiResponse>>(found.elsewhere());
            ServerRequest next =
                    wanted.streamed(false).waiting(wanted.minIndex() >> BITS, wanted.maxWait());
            ServerClient there = found.place().servers();
            reads.add(() -> there.call(next));
            awaitAny(reads);
            found = find(probe, wanted.maxWait());
        }
        Place place = found.place();
        ApiResponse reply = place.servers().call(wanted.waiting(0, Duration.ZERO));
        // An empty answer says that there is no instance anywhere, so all must have been asked.
        if (found.lost() != null && isEmpty(reply)) {
            throw found.lost();
        }
        return reply.withIndex(Math.max(1, reply.index()) << BITS | place.code());
    }

    /**
     * A datacenter to look in.
     *
     * @param code the lowest bits of its indexes
     */
    private record Place(ServerClient servers, int code) {}

    /** The own one first, then by distance, which the codes do not depend on. */
    private List<Place> places() {
        List<String> names = serverClient.datacenters();
        List<String> sorted = names.stream().sorted().toList();
        var places = new ArrayList<Place>();
        places.add(new Place(serverClient, 0));
        for (String name : names.subList(0, Math.min(MOST, names.size()))) {
            places.add(new Place(serverClient.in(name), 1 + sorted.indexOf(name) % MOST));
        }
        return places;
    }

    private static boolean isEmpty(ApiResponse reply) {
        return reply.content() == null && reply.body().length <= "[]\n".length();
    }

    private static ServerRequest probe(ServerRequest wanted) {
        var params = new TreeMap<>(wanted.params());
        params.put("passing", List.of(""));
        if (wanted.route() != HealthEndpoint.SERVICE) {
            // The same fields have other names there.
            params.remove("filter");
        }
        return wanted.derive(HealthEndpoint.SERVICE, wanted.name(), params);
    }

    /**
     * Where to read.
     *
     * @param elsewhere each waits for a change at a place that comes first, but has no instance
     * @param lost why another place could not be asked; null when one has a passing instance
     */
    private record Found(
            Place place, List<Callable<ApiResponse>> elsewhere, @Nullable ApiException lost) {}

    /** The first place with a passing instance, else the own one. */
    private Found find(ServerRequest probe, Duration maxWait) throws InterruptedException {
        List<Place> places = places();
        var elsewhere = new ArrayList<Callable<ApiResponse>>();
        ApiException lost = null;
        for (Place place : places) {
            try {
                ApiResponse reply = place.servers().call(probe);
                if (!isEmpty(reply)) {
                    return new Found(place, elsewhere, null);
                }
                elsewhere.add(() -> place.servers().call(probe.waiting(reply.index(), maxWait)));
            } catch (ApiException e) {
                if (place.code() == 0) {
                    throw e;
                }
                lost = e;
            }
        }
        return new Found(places.getFirst(), elsewhere, lost == null ? missing(probe) : lost);
    }

    /** Why there may be other places. The servers know none called any, unless it is missing. */
    private @Nullable ApiException missing(ServerRequest probe) throws InterruptedException {
        try {
            serverClient.in(NAME).call(probe);
            return null;
        } catch (ApiException e) {
            return e.kind() == ApiException.Kind.UNREACHABLE ? e : null;
        }
    }

    /** Returns when one of these reads has ended, and cancels the others. */
    private static void awaitAny(List<Callable<ApiResponse>> reads) throws InterruptedException {
        try (var threads = Executors.newVirtualThreadPerTaskExecutor()) {
            var ended = new ExecutorCompletionService<ApiResponse>(threads);
            reads.forEach(ended::submit);
            try {
                ended.take();
            } finally {
                threads.shutdownNow();
            }
        }
    }
}
