package registry.agent.watch;

import java.io.IOException;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import registry.agent.notification.Inventory;
import registry.api.HaproxyReport;
import registry.api.HaproxyReports;
import registry.api.HealthSummary;
import registry.api.HealthSummary.ServiceState;
import registry.api.KvPair;
import registry.api.json.Json;
import registry.common.client.RegistryClient;
import registry.common.client.UrlQuery;
import registry.common.limit.MemoryBudget;
import tools.jackson.databind.JsonNode;

/**
 * The queries of a {@link HealthWatch}, sent to an agent's HTTP API.
 *
 * @param datacenter the datacenter to query, or an empty string for the agent's own
 */
record AgentSource(RegistryClient agent, WatchPlan plan, String datacenter) implements HealthWatch.Source, Inventory {
    private static final Duration REQUEST_TIMEOUT = Duration.ofSeconds(10);

    @Override
    public HealthSummary summary() throws IOException, InterruptedException {
        return summary(plan.target());
    }

    private HealthSummary summary(String target) throws IOException, InterruptedException {
        JsonNode json = plan.result(agent.get(target, REQUEST_TIMEOUT));
        return Json.read(json, HealthSummary.class);
    }

    @Override
    public Optional<ServiceState> service(String name) throws IOException, InterruptedException {
        HealthSummary summary =
                summary("/v1/health/summary" + query().add("service", name).encoded());
        if (!summary.leader()) {
            throw new IOException("the cluster has no leader");
        }
        return summary.serviceState(name);
    }

    @Override
    public boolean hasNode(String name) throws IOException, InterruptedException {
        return !getOrEmpty(UrlQuery.path("/v1/catalog/node/", name), query()).isEmpty();
    }

    @Override
    public List<HaproxyReport> reports(String node) throws IOException, InterruptedException {
        String path = UrlQuery.path("/v1/kv/" + HaproxyReport.KV_PREFIX, node + "/");
        JsonNode pairs = getOrEmpty(path, query().add("recurse", ""));
        List<KvPair> values = List.of(Json.read(pairs, KvPair[].class));
        return HaproxyReports.of(values, MemoryBudget.READS.bytes()).decoded().stream()
                .map(HaproxyReports.Entry::report)
                .toList();
    }

    /** Returns an empty array if the resource does not exist or the token may not read it. */
    private JsonNode getOrEmpty(String path, UrlQuery query) throws IOException, InterruptedException {
        var response = agent.get(path + query.encoded(), REQUEST_TIMEOUT);
        boolean isAbsent = response.status() / 100 == 4 && response.status() != 429;
        return isAbsent ? Json.mapper().createArrayNode() : plan.result(response);
    }

    private UrlQuery query() {
        return new UrlQuery().addIfNotEmpty("dc", datacenter);
    }
}
