package registry.agent.rpc;

import java.time.Duration;
import java.util.ArrayList;
import java.util.BitSet;
import java.util.List;
import java.util.TreeMap;
import java.util.concurrent.Callable;
import java.util.concurrent.ExecutorCompletionService;
import java.util.concurrent.Executors;
import org.jspecify.annotations.Nullable;
import registry.api.AnyDatacenter;
import registry.api.ApiException;
import registry.api.HealthCheck;
import registry.common.limit.DecodingMemory;
import registry.rpc.ApiResponse;
import registry.rpc.ServerClient;
import registry.rpc.ServerRequest;
import registry.server.catalog.CatalogEndpoint;
import registry.server.health.HealthEndpoint;
import tools.jackson.databind.JsonNode;

/**
 * A {@link ServerClient} decorator that implements {@code ?dc=any}. A query for the instances of a service goes to the
 * local datacenter if it has a passing instance, and otherwise fails over to the nearest datacenter that has one. If no
 * datacenter has one, the query stays local. Other reads go to the local datacenter, and writes are rejected.
 * {@link AnyDatacenter} describes the returned index.
 */
public record DatacenterFailoverClient(ServerClient serverClient) implements ServerClient.Forwarding {
    private static final int LOCAL_CODE = 0;

    public static boolean isKnown(ServerClient servers, String datacenter) {
        return datacenter.equals(AnyDatacenter.NAME) || servers.datacenters().contains(datacenter);
    }

    /** The cause of the error for a search that found no usable instance, and could not query every datacenter. */
    private static final class IncompleteSearchException extends Exception {
        /** The codes of the datacenters that responded. */
        private final BitSet searched;

        IncompleteSearchException(BitSet searched) {
            super(null, null, false, false);
            this.searched = searched;
        }
    }

    /**
     * Returns whether a query's error shows that its earlier response is outdated, because the datacenter of that
     * response has reported that it no longer has a passing instance.
     */
    static boolean invalidates(ApiException error, long earlierIndex) {
        return error.getCause() instanceof IncompleteSearchException search
                && search.searched.get(AnyDatacenter.code(earlierIndex));
    }

    @Override
    public ApiResponse call(ServerRequest request) throws InterruptedException {
        // A real datacenter named "any" takes precedence.
        if (!request.datacenter().equals(AnyDatacenter.NAME) || datacenters().contains(AnyDatacenter.NAME)) {
            return serverClient.call(request);
        }
        if (request.isWrite()) {
            throw ApiException.badRequest("dc=any is only supported for reads; specify a datacenter for writes");
        }
        ServerRequest query = request.in("");
        if (query.route() != HealthEndpoint.SERVICE && query.route() != CatalogEndpoint.SERVICE) {
            return serverClient.call(query);
        }
        ServerRequest probe = probe(query);
        Selection selection = select(probe, query.maxWait());
        if (query.minIndex() > 0
                && AnyDatacenter.code(query.minIndex()) == selection.target().code()) {
            var reads = new ArrayList<Callable<ApiResponse>>(selection.elsewhere());
            // Wait with the probe. It has the same index as a catalog query, which a failing check would not wake.
            ServerRequest next = probe.waiting(AnyDatacenter.raftIndex(query.minIndex()), query.maxWait());
            ServerClient selectedServers = selection.target().servers();
            reads.add(() -> selectedServers.call(next));
            awaitAny(reads);
            selection = select(probe, query.maxWait());
        }
        Target target = selection.target();
        ServerRequest read = query.streamed(query.streamed() && selection.searchError() == null);
        ApiResponse response = target.servers().call(read.waiting(0, Duration.ZERO));
        // A response without a usable instance would tell the caller that no datacenter has one. A
        // datacenter that could not be queried might have one, so report its error instead.
        if (selection.searchError() != null && !hasUsableInstance(response)) {
            throw selection.searchError();
        }
        return response.withIndex(AnyDatacenter.index(Math.max(1, response.index()), target.code()));
    }

    /**
     * A datacenter to query.
     *
     * @param code the {@linkplain AnyDatacenter#code code} of this datacenter
     */
    private record Target(ServerClient servers, int code) {}

    /**
     * Returns the local datacenter, followed by up to 63 remote ones in order of round-trip time. The
     * {@link Target#code} of a remote datacenter is derived from its position in alphabetical order, so the code does
     * not change when round-trip times do.
     */
    private List<Target> targets() {
        List<String> names = serverClient.datacenters();
        List<String> sorted = names.stream().sorted().toList();
        var targets = new ArrayList<Target>();
        targets.add(new Target(serverClient, LOCAL_CODE));
        for (String name : names.subList(0, Math.min(AnyDatacenter.MAX_CODE, names.size()))) {
            int code = 1 + sorted.indexOf(name) % AnyDatacenter.MAX_CODE;
            targets.add(new Target(serverClient.in(name), code));
        }
        return targets;
    }

    private static boolean isEmpty(ApiResponse response) {
        return response.content() == null && response.body().length <= "[]\n".length();
    }

    /** Returns whether a buffered response lists an instance without a critical check. */
    private static boolean hasUsableInstance(ApiResponse response) {
        for (JsonNode instance : DecodingMemory.tree(response.body())) {
            if (instance.path("Checks")
                    .valueStream()
                    .noneMatch(check -> check.path("Status").asString("").equals(HealthCheck.CRITICAL))) {
                return true;
            }
        }
        return false;
    }

    private static ServerRequest probe(ServerRequest query) {
        var params = new TreeMap<>(query.params());
        params.put("passing", List.of(""));
        if (query.route() != HealthEndpoint.SERVICE) {
            // The filter was written for the catalog endpoint. Remove it, because the probe goes
            // to the health endpoint, which uses different field names.
            params.remove("filter");
        }
        return query.derive(HealthEndpoint.SERVICE, query.name(), params);
    }

    /**
     * The result of selecting a datacenter for a query.
     *
     * @param elsewhere a blocking query for each datacenter that was queried and had no passing instance. Each query
     *     returns when the instances in its datacenter change.
     * @param searchError the reason why the search was incomplete: a datacenter could not be queried, or discovery has
     *     not finished. Null if the search was complete or found a passing instance.
     */
    private record Selection(
            Target target,
            List<Callable<ApiResponse>> elsewhere,
            @Nullable ApiException searchError) {}

    /** Selects the first datacenter with a passing instance, or the local one if there is none. */
    private Selection select(ServerRequest probe, Duration maxWait) throws InterruptedException {
        List<Target> targets = targets();
        var elsewhere = new ArrayList<Callable<ApiResponse>>();
        var searched = new BitSet();
        ApiException searchError = null;
        for (Target target : targets) {
            try {
                ApiResponse response = target.servers().call(probe);
                if (!isEmpty(response)) {
                    return new Selection(target, elsewhere, null);
                }
                searched.set(target.code());
                elsewhere.add(() -> target.servers().call(probe.waiting(response.index(), maxWait)));
            } catch (ApiException e) {
                if (target.code() == LOCAL_CODE) {
                    throw e;
                }
                searchError = e;
            }
        }
        searchError = searchError == null ? discoveryError(probe) : searchError;
        if (searchError != null) {
            searchError =
                    new ApiException(searchError.kind(), searchError.text(), new IncompleteSearchException(searched));
        }
        return new Selection(targets.getFirst(), elsewhere, searchError);
    }

    /**
     * Returns an error if some remote datacenters may not have been discovered yet, and otherwise null. Only servers
     * know this, and their status does not report it, so this method sends a query to the nonexistent datacenter "any".
     * That query fails with {@code UNREACHABLE} while discovery is incomplete, and with a different error afterward.
     */
    private @Nullable ApiException discoveryError(ServerRequest probe) throws InterruptedException {
        try {
            serverClient.in(AnyDatacenter.NAME).call(probe);
            return null;
        } catch (ApiException e) {
            return e.kind() == ApiException.Kind.UNREACHABLE ? e : null;
        }
    }

    /** Blocks until one of the reads completes, and cancels the others. */
    private static void awaitAny(List<Callable<ApiResponse>> reads) throws InterruptedException {
        try (var threads = Executors.newVirtualThreadPerTaskExecutor()) {
            var completions = new ExecutorCompletionService<ApiResponse>(threads);
            reads.forEach(completions::submit);
            try {
                var _ = completions.take();
            } finally {
                threads.shutdownNow();
            }
        }
    }
}
