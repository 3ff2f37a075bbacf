package registry.agent.rpc;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import registry.api.ApiException;
import registry.rpc.ApiResponse;
import registry.rpc.ServerClient;
import registry.rpc.ServerRequest;
import registry.server.acl.AclEndpoint;
import registry.server.catalog.CatalogEndpoint;

/** A fake datacenter that has a single service. Tests set the service's instances as a JSON string. */
final class Site implements ServerClient {
    final Map<String, Site> others = new LinkedHashMap<>();
    String instances = "[]";

    /** If not empty, the response to queries without {@code passing}. */
    String unfiltered = "";

    String grant = "{}";
    long index = 7;
    boolean unreachable;
    ApiException.Kind failure = ApiException.Kind.UNREACHABLE;

    int pendingCount;
    private boolean onlyHealthChanged;
    private int permissionChanges;

    synchronized void set(String newInstances) {
        instances = newInstances;
        onlyHealthChanged = false;
        index++;
        notifyAll();
    }

    /** Like {@link #set}, but for a check result, which does not wake catalog queries. */
    synchronized void setHealth(String newInstances) {
        set(newInstances);
        onlyHealthChanged = true;
    }

    /** Advances the index without waking a query, as a change to another service can. */
    synchronized void advanceIndex() {
        index++;
    }

    /** Changes the result and ends the open queries, even without a higher index. */
    synchronized void changePermissions(String visibleInstances, long newIndex) {
        instances = visibleInstances;
        index = newIndex;
        permissionChanges++;
        notifyAll();
    }

    synchronized void setUnreachable(boolean value) {
        unreachable = value;
        notifyAll();
    }

    synchronized int pendingCount() {
        return pendingCount;
    }

    @Override
    public synchronized ApiResponse call(ServerRequest request) throws InterruptedException {
        pendingCount++;
        int permissions = permissionChanges;
        try {
            while (!unreachable && permissions == permissionChanges && request.minIndex() >= index) {
                do {
                    wait();
                } while (onlyHealthChanged && request.route() == CatalogEndpoint.SERVICE);
            }
            if (unreachable) {
                throw new ApiException(failure, "away");
            }
        } finally {
            pendingCount--;
        }
        boolean passingOnly = unfiltered.isEmpty() || request.params().containsKey("passing");
        String listed = passingOnly ? instances : unfiltered;
        String body = request.route() == AclEndpoint.GRANT ? grant : listed;
        return ApiResponse.json(body.getBytes(UTF_8)).with(new ApiResponse.QueryMeta(true, index, true, 0));
    }

    @Override
    public ServerClient in(String datacenter) {
        return Optional.ofNullable(others.get(datacenter)).orElseThrow(ApiException::noPathToDatacenter);
    }

    @Override
    public List<String> datacenters() {
        return List.copyOf(others.keySet());
    }
}
