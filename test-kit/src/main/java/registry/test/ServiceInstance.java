package registry.test;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.net.URI;
import java.util.List;
import java.util.Map;
import java.util.function.BooleanSupplier;

/**
 * A service instance whose health check the test controls. {@link Agent#registerInstance} creates it.
 *
 * <p>Each change blocks until the leader's catalog shows it. Stale reads, DNS and the application's watches can see it
 * slightly later. A change throws {@link IllegalStateException} if the instance is no longer registered, or if the
 * catalog does not show the change after one minute. It throws {@link java.io.UncheckedIOException} if the agent is
 * stopped or frozen.
 *
 * <p>Any thread may change an instance, but only one at a time.
 */
public final class ServiceInstance {
    /** One year, so that the check needs no heartbeats. */
    private static final String CHECK_TTL = "8760h";

    private final ClusterProcess cluster;
    private final Agent agent;
    private final String id;
    private final String checkId;

    ServiceInstance(ClusterProcess cluster, Agent agent, String id) {
        this.cluster = cluster;
        this.agent = agent;
        this.id = id;
        checkId = "service:" + id;
    }

    /** {@return the ID of this instance} */
    public String id() {
        return id;
    }

    /** Makes the check critical. The instance stays in the catalog, but is no longer healthy. */
    public void fail() {
        updateCheck("critical", "failed by the test");
    }

    /** Makes the check pass. */
    public void recover() {
        updateCheck("passing", "");
    }

    /** Removes the instance and its check. */
    public void deregister() {
        put("service/deregister/" + id, Map.of());
        await("deregistration", () -> catalogEntry().fields().isEmpty());
    }

    void register(String service, int port, List<String> tags) {
        Map<String, String> check = Map.of("TTL", CHECK_TTL, "Status", "passing");
        put("service/register", Map.of("Name", service, "ID", id, "Port", port, "Tags", tags, "Check", check));
        await("registration", () -> isInCatalog(service, port, tags));
        // An instance that replaces another one inherits the status of its check.
        recover();
    }

    private void updateCheck(String status, String output) {
        put("check/update/" + checkId, Map.of("Status", status, "Output", output));
        await(status + " check", () -> hasStatusInCatalog(status));
    }

    private void await(String change, BooleanSupplier isInCatalog) {
        agent.awaitCatalog("the %s of instance %s".formatted(change, id), () -> {
            try {
                return isInCatalog.getAsBoolean();
            } catch (IllegalStateException e) {
                // Reads fail while the agent cannot reach a leader.
                return false;
            }
        });
    }

    boolean isInCatalog(String service, int port, List<String> tags) {
        Json entry = catalogEntry();
        return entry.get("Service").text().equals(service)
                && entry.get("Port").text().equals(Integer.toString(port))
                && entry.get("Tags").elements().stream()
                        .map(Json::text)
                        .toList()
                        .equals(tags);
    }

    private boolean hasStatusInCatalog(String status) {
        return agent.readNode("health").elements().stream()
                .filter(check -> check.get("CheckID").text().equals(checkId))
                .anyMatch(check -> check.get("Status").text().equals(status));
    }

    private Json catalogEntry() {
        return agent.readNode("catalog").get("Services").get(id);
    }

    private void put(String path, Map<String, ?> body) {
        URI uri = agent.apiUri("agent/" + path);
        cluster.callAgent("PUT", uri, Json.write(body).getBytes(UTF_8));
    }

    @Override
    public String toString() {
        return agent + "/" + id;
    }
}
