package registry.agent.local;

import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.SortedMap;
import java.util.TreeMap;
import registry.api.ApiException;
import registry.api.CatalogDeregistration;
import registry.api.CatalogRegistration;
import registry.api.HealthCheck;
import registry.api.Node;
import registry.api.NodeService;
import registry.api.json.Json;
import registry.rpc.ApiResponse;
import registry.rpc.Credential;
import registry.rpc.RpcRoute;
import registry.rpc.ServerClient;
import registry.rpc.ServerRequest;
import registry.server.catalog.CatalogEndpoint;
import registry.server.members.AgentNodeEndpoint;

/** A {@link ServerClient} backed by an in-memory catalog, with injectable failures. */
public final class FakeServers implements ServerClient {
    private static final class Row {
        Node node;
        final SortedMap<String, NodeService> services = new TreeMap<>(String.CASE_INSENSITIVE_ORDER);
        final SortedMap<String, HealthCheck> checks = new TreeMap<>(String.CASE_INSENSITIVE_ORDER);
    }

    private final SortedMap<String, Row> nodes = new TreeMap<>(String.CASE_INSENSITIVE_ORDER);
    private final List<Object> calls = new ArrayList<>();
    private boolean up = true;
    private int fullSyncCount;
    private boolean upAfterObserved;
    private String rejectedServiceId = "";
    private ApiException rejection = ApiException.rejected("Invalid service address");
    private boolean denyNodeUpdates;
    private boolean isNameReserved;
    private String failingPrefix;
    private ApiException readError;
    private long index = 1;

    @Override
    public synchronized ApiResponse write(RpcRoute route, Credential credential, Object request) {
        if (!up) {
            throw ApiException.noLeader();
        }
        calls.add(request);
        switch (request) {
            case CatalogRegistration registration -> register(registration);
            case CatalogDeregistration deregistration -> deregister(deregistration);
            default -> throw new IllegalArgumentException(route.name());
        }
        index++;
        notifyAll();
        return ApiResponse.json(Json.write(true));
    }

    private void register(CatalogRegistration r) {
        if (isNameReserved) {
            throw new ApiException(ApiException.Kind.NAME_RESERVED, "reserved");
        }
        if ((r.service() != null && r.service().id().equals(rejectedServiceId))
                || r.checks().stream().anyMatch(this::belongsToRejectedService)) {
            throw rejection;
        }
        if (failingPrefix != null && r.service() != null && r.service().id().startsWith(failingPrefix)) {
            throw new ApiException(ApiException.Kind.INTERNAL, "command failed");
        }
        if (denyNodeUpdates && !r.skipNodeUpdate()) {
            throw new ApiException(ApiException.Kind.FORBIDDEN, "Permission denied");
        }
        Row row = nodes.computeIfAbsent(r.node(), _ -> new Row());
        if (row.node == null || !r.skipNodeUpdate()) {
            row.node = new Node(
                    r.id(),
                    r.node(),
                    r.address(),
                    r.datacenter(),
                    r.taggedAddresses(),
                    r.nodeMeta(),
                    r.locality(),
                    1,
                    1);
        }
        if (r.service() != null) {
            row.services.remove(r.service().id());
            row.services.put(r.service().id(), r.service());
        }
        for (HealthCheck check : r.checks()) {
            if (!check.serviceId().isEmpty() && !row.services.containsKey(check.serviceId())) {
                throw ApiException.rejected(
                        "failed inserting check: Missing service registration on node \"" + r.node() + "\"");
            }
            row.checks.remove(check.checkId());
            row.checks.put(check.checkId(), check);
        }
    }

    private boolean belongsToRejectedService(HealthCheck check) {
        return !rejectedServiceId.isEmpty() && check.serviceId().equals(rejectedServiceId);
    }

    private void deregister(CatalogDeregistration d) {
        Row row = nodes.get(d.node());
        if (row == null) {
            return;
        }
        if (!d.serviceId().isEmpty()) {
            row.services.remove(d.serviceId());
            row.checks.values().removeIf(check -> check.serviceId().equalsIgnoreCase(d.serviceId()));
        } else if (!d.checkId().isEmpty()) {
            row.checks.remove(d.checkId());
        } else {
            nodes.remove(d.node());
        }
    }

    @Override
    public synchronized ApiResponse call(ServerRequest request) throws InterruptedException {
        if (request.route() == AgentNodeEndpoint.REGISTER) {
            return write(request.route(), request.credential(), Json.read(request.body(), CatalogRegistration.class));
        }
        while (up && request.minIndex() >= index) {
            wait();
        }
        if (leaderAddress().isEmpty()) {
            throw ApiException.noLeader();
        }
        if (readError != null) {
            throw readError;
        }
        return respond(request);
    }

    private record NodeView(Node node, List<NodeService> services) {}

    /** Returns the number of full syncs, counted as non-blocking reads of a node's services. */
    synchronized int fullSyncCount() {
        return fullSyncCount;
    }

    private synchronized ApiResponse respond(ServerRequest request) {
        if (request.route().name().equals("Catalog.AgentServices") && request.minIndex() == 0) {
            fullSyncCount++;
        }
        Row row = nodes.get(request.name());
        Object body = switch (request.route().name()) {
            case "Catalog.AgentServices", "GET /v1/catalog/node-services/" ->
                row == null ? new NodeView(null, null) : new NodeView(row.node, List.copyOf(row.services.values()));
            case "Catalog.AgentChecks", "GET /v1/health/node/" ->
                row == null ? List.of() : List.copyOf(row.checks.values());
            default -> throw new IllegalArgumentException(request.route().name());
        };
        return ApiResponse.json(Json.write(body)).withIndex(index);
    }

    @Override
    public synchronized Optional<String> leaderAddress() {
        boolean hasLeader = up;
        up |= upAfterObserved;
        return hasLeader ? Optional.of("127.0.0.1:8300") : Optional.empty();
    }

    @Override
    public List<String> peers() {
        return List.of("127.0.0.1:8300");
    }

    synchronized void down() {
        up = false;
        notifyAll();
    }

    synchronized void up() {
        up = true;
    }

    /** Simulates a cluster without a leader. The outage ends as soon as one caller has observed it. */
    synchronized void downUntilObserved() {
        up = false;
        upAfterObserved = true;
    }

    /** Rejects registrations of the given service and its checks from now on. */
    synchronized void rejectService(String serviceId) {
        rejectedServiceId = serviceId;
    }

    synchronized void rejectService(String serviceId, ApiException error) {
        rejectedServiceId = serviceId;
        rejection = error;
    }

    /** Makes registrations of services with this ID prefix fail with an internal error. */
    synchronized void failInternally(String prefix) {
        failingPrefix = prefix;
    }

    /** Makes reads fail as they do when the node's entries exceed the maximum response size. */
    synchronized void rejectReadsAsTooLarge() {
        readError = new ApiException(ApiException.Kind.TOO_LARGE, "response too large");
    }

    /** Makes reads fail as they do when the agent's token has been deleted. */
    synchronized void denyReads() {
        readError = new ApiException(ApiException.Kind.FORBIDDEN, "ACL not found");
    }

    synchronized void setNameReserved(boolean isReserved) {
        isNameReserved = isReserved;
    }

    /** Denies registrations that update the node, as if the agent lacked permission. */
    synchronized void denyNodeUpdates() {
        denyNodeUpdates = true;
    }

    synchronized Node node(String name) {
        Row row = nodes.get(name);
        return row == null ? null : row.node;
    }

    synchronized Map<String, NodeService> services(String node) {
        Row row = nodes.get(node);
        return row == null ? Map.of() : new TreeMap<>(row.services);
    }

    synchronized Map<String, HealthCheck> checks(String node) {
        Row row = nodes.get(node);
        return row == null ? Map.of() : new TreeMap<>(row.checks);
    }

    String status(String node, String checkId) {
        HealthCheck check = checks(node).get(checkId);
        return check == null ? "" : check.status();
    }

    synchronized List<CatalogRegistration> registrations() {
        return calls.stream()
                .filter(CatalogRegistration.class::isInstance)
                .map(CatalogRegistration.class::cast)
                .toList();
    }

    synchronized long callCount() {
        return calls.size();
    }

    /** Registers a service directly in the catalog, as another client would. */
    public void registerExternally(String node, NodeService service, HealthCheck... checks) {
        write(
                AgentNodeEndpoint.REGISTER,
                Credential.NONE,
                new CatalogRegistration("dc1", "", node, "10.0.0.9", null, null, null, service, List.of(checks), true));
    }

    void deregisterExternally(String node, String serviceId, String checkId) {
        write(CatalogEndpoint.DEREGISTER, Credential.NONE, new CatalogDeregistration("dc1", node, serviceId, checkId));
    }

    @Override
    public String toString() {
        return Objects.toString(calls);
    }
}
