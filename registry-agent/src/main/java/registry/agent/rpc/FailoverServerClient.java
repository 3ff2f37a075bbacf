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
 * A {@link ServerClient} decorator that implements {@code ?dc=any}. A query for the instances of a
 * service goes to the local datacenter if it has a passing instance, and otherwise fails over to
 * the nearest datacenter that has one. Other reads go to the local datacenter, and writes are
 * rejected.
 *
 * <p>The low six bits of the returned index identify the datacenter, so that a failover always
 * changes the index.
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
        // A real datacenter named "any" takes precedence.
        if (!request.datacenter().equals(NAME) || datacenters().contains(NAME)) {
            return serverClient.call(request);
        }
        if (request.isWrite()) {
            throw ApiException.badRequest(
                    "dc=any is only supported for reads; specify a datacenter for writes");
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
        // An empty response claims that no datacenter has an instance, so it is valid only if all
        // of them responded.
        if (found.lost() != null && isEmpty(reply)) {
            throw found.lost();
        }
        return reply.withIndex(Math.max(1, reply.index()) << BITS | place.code());
    }

    /**
     * A datacenter to query.
     *
     * @param code the low bits of the indexes returned for this datacenter; 0 for the local one
     */
    private record Place(ServerClient servers, int code) {}

    /**
     * Returns the local datacenter, followed by the others in order of round-trip time. The codes
     * are assigned by name, so they do not change with that order.
     */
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
            // A filter for the catalog endpoint does not apply to the health endpoint, which uses
            // different field names.
            params.remove("filter");
        }
        return wanted.derive(HealthEndpoint.SERVICE, wanted.name(), params);
    }

    /**
     * The datacenter selected for a query.
     *
     * @param elsewhere blocking queries that wait for a passing instance in each preferred
     *     datacenter that currently has none
     * @param lost the error from a datacenter that could not be queried, or null if all responded
     *     or a passing instance was found
     */
    private record Found(
            Place place, List<Callable<ApiResponse>> elsewhere, @Nullable ApiException lost) {}

    /** Selects the first datacenter with a passing instance, or the local one if there is none. */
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

    /**
     * Returns an error if some datacenters may not have been discovered yet, and otherwise null. A
     * query for the nonexistent datacenter "any" fails with {@code UNREACHABLE} only in that case.
     */
    private @Nullable ApiException missing(ServerRequest probe) throws InterruptedException {
        try {
            serverClient.in(NAME).call(probe);
            return null;
        } catch (ApiException e) {
            return e.kind() == ApiException.Kind.UNREACHABLE ? e : null;
        }
    }

    /** Blocks until one of the reads completes, and cancels the others. */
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
