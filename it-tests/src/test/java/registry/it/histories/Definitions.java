package registry.it.histories;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.time.Instant;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.Executors;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import registry.api.HealthCheck;
import registry.it.histories.Tokens.Holder;
import tools.jackson.databind.JsonNode;

/** The instances and checks of a {@link Site}. This class gives them to the agents, and updates the TTL checks. */
final class Definitions implements AutoCloseable {
    private static final long HEARTBEAT_INTERVAL_MILLIS = 500;

    private final OperatedCluster cluster;
    private final Tokens tokens;
    private final List<Instance> instances = new ArrayList<>();
    private final List<Check> checks = new CopyOnWriteArrayList<>();
    private final ScheduledExecutorService heartbeats = Executors.newSingleThreadScheduledExecutor();

    Definitions(OperatedCluster cluster, Tokens tokens) {
        this.cluster = cluster;
        this.tokens = tokens;
        var _ = heartbeats.scheduleWithFixedDelay(
                this::sendHeartbeats, 0, HEARTBEAT_INTERVAL_MILLIS, TimeUnit.MILLISECONDS);
    }

    /** Sends each update on its own thread, so that a starting agent does not delay the others. */
    private void sendHeartbeats() {
        for (Check check : checks) {
            if (check.probe() instanceof Check.Ttl ttl && Instant.now().isAfter(ttl.firstUpdate())) {
                Thread.ofVirtual()
                        .start(() -> check.host().send("PUT", withToken("/v1/agent/check/pass/" + check.id())));
            }
        }
    }

    List<Instance> instances() {
        return List.copyOf(instances);
    }

    List<Instance> instancesOf(String service) {
        return instances.stream().filter(each -> each.service.equals(service)).toList();
    }

    List<Check> checks() {
        return List.copyOf(checks);
    }

    /** Registers a new instance together with its checks. */
    void add(Instance instance, List<Check> itsChecks) {
        cluster.note("add %s with %s", instance, itsChecks);
        instances.add(instance);
        checks.addAll(itsChecks);
        register(instance);
    }

    void edit(Instance instance) {
        cluster.note("edit %s", instance);
        instance.revision++;
        register(instance);
    }

    void add(Check check) {
        cluster.note("add %s", check);
        checks.add(check);
        register(check);
    }

    /** Replaces a check with another of the same owner, whose ID may differ. */
    void replace(Check old, Check check) {
        cluster.note("replace %s with %s", old, check);
        checks.set(checks.indexOf(old), check);
        register(check);
        if (old.usesApi() && !old.id().equals(check.id())) {
            deregister(old);
        }
    }

    void remove(Check check) {
        cluster.note("remove %s", check);
        checks.remove(check);
        deregister(check);
    }

    /** Registers everything again, with the applications' current token. */
    void registerAll() {
        cluster.members().forEach(this::reload);
        instances.stream().filter(instance -> instance.usesApi).forEach(this::register);
        checks.stream()
                .filter(check -> check.usesApi() && check.instance() == null)
                .forEach(this::register);
    }

    private void register(Instance instance) {
        if (instance.usesApi) {
            instance.host.call("PUT", withToken("/v1/agent/service/register"), definition(instance));
        } else {
            reload(instance.host);
        }
    }

    private void register(Check check) {
        if (check.usesApi()) {
            Map<String, Object> fields = definition(check, "ID");
            if (check.instance() != null) {
                fields.put("ServiceID", check.instance().id);
            }
            check.host().call("PUT", withToken("/v1/agent/check/register"), fields);
        } else {
            reload(check.host());
        }
    }

    private void deregister(Check check) {
        if (check.usesApi()) {
            check.host().call("PUT", withToken("/v1/agent/check/deregister/" + check.id()), Map.of());
        } else {
            reload(check.host());
        }
    }

    /** Writes a host's definitions to its configuration file, and reloads its agent. */
    void reload(Member host) {
        List<?> services = instances.stream()
                .filter(instance -> instance.host == host && !instance.usesApi)
                .map(this::definition)
                .toList();
        List<?> nodeChecks = checks.stream()
                .filter(check -> check.host() == host && check.instance() == null && !check.usesApi())
                .map(check -> definition(check, "id"))
                .toList();
        host.node().agent().reconfigure("services", services);
        host.node().agent().reconfigure("checks", nodeChecks);
        host.call("PUT", "/v1/agent/reload", Map.of());
    }

    private Map<String, Object> definition(Instance instance) {
        List<?> itsChecks = checks.stream()
                .filter(check -> check.instance() == instance)
                .map(check -> definition(check, instance.usesApi ? "CheckID" : "id"))
                .toList();
        var fields = new HashMap<String, Object>();
        fields.put("id", instance.id);
        fields.put("name", instance.service);
        fields.put("port", instance.port);
        fields.put("tags", List.of("v" + instance.revision));
        fields.put("meta", Map.of("revision", Integer.toString(instance.revision)));
        fields.put("weights", Map.of("passing", 1 + instance.revision, "warning", 1));
        fields.put("checks", itsChecks);
        if (!instance.usesApi) {
            fields.put("token", tokens.secret(Holder.APPLICATIONS));
        }
        return fields;
    }

    private Map<String, Object> definition(Check check, String idKey) {
        Map<String, Object> fields = check.probeFields();
        fields.put(idKey, check.id());
        fields.put("name", check.id());
        if (!check.usesApi() && check.probe() instanceof Check.Alias) {
            fields.put("token", tokens.secret(Holder.APPLICATIONS));
        }
        return fields;
    }

    private String withToken(String path) {
        return path + "?token=" + tokens.secret(Holder.APPLICATIONS);
    }

    /** Asserts that the catalog has the latest revision of each instance, and exactly these checks, all passing. */
    void assertInCatalog(Member server) {
        assertThat(server.get("/v1/health/state/any"))
                .as("the checks in the catalog")
                .filteredOn(check -> !check.path("CheckID").asString().equals(HealthCheck.SERF_HEALTH))
                .map(check -> check.path("CheckID").asString() + " "
                        + check.path("Status").asString())
                .containsExactlyInAnyOrderElementsOf(
                        checks.stream().map(check -> check.id() + " passing").toList());
        for (Member host : cluster.members()) {
            JsonNode services = server.get("/v1/catalog/node/" + host.name).path("Services");
            instances.stream()
                    .filter(instance -> instance.host == host)
                    .forEach(instance -> assertThat(services.path(instance.id)
                                    .at("/Meta/revision")
                                    .asString())
                            .as("the revision of %s in the catalog", instance)
                            .isEqualTo(Integer.toString(instance.revision)));
        }
    }

    @Override
    public void close() throws IOException {
        heartbeats.close();
        for (Instance instance : instances) {
            instance.close();
        }
    }
}
