package registry.haproxy.reconcile;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.time.Duration;
import java.util.Comparator;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Set;
import java.util.function.LongSupplier;
import java.util.function.Supplier;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import registry.api.ApiException;
import registry.api.CatalogService;
import registry.api.json.Json;
import registry.common.client.RegistryClient;
import registry.common.client.UrlQuery;
import registry.common.limit.DecodingMemory;
import registry.common.task.Clock;
import registry.common.task.QueryCursor;
import registry.haproxy.catalog.CatalogWatches;
import registry.haproxy.config.LogSanitizer;
import tools.jackson.core.JacksonException;
import tools.jackson.core.JsonParser;
import tools.jackson.core.type.TypeReference;

/** The watch on the catalog's list of services, from which {@link PublishedServices} are derived. */
public final class ServiceListWatch implements Runnable {
    private static final Logger log = LoggerFactory.getLogger(ServiceListWatch.class);

    static final Duration REQUEST_TIMEOUT = Duration.ofSeconds(10);
    private static final Duration MIN_POLL_INTERVAL = Duration.ofMillis(500);

    private final Configurations configurations;
    private final Supplier<List<RegistryClient>> agents;
    private final Clock clock;
    private final QueryCursor cursor;
    private final PublishLimiter limiter;
    private int agentIndex;

    /**
     * Creates a watch.
     *
     * @param agents the agents to query; the watch switches to the next one after a failure
     * @param reloadRequests supplies the number of HAProxy reloads that have been requested so far
     */
    public ServiceListWatch(
            Configurations configurations,
            Supplier<List<RegistryClient>> agents,
            LongSupplier reloadRequests,
            Clock clock) {
        this.configurations = configurations;
        this.agents = agents;
        this.clock = clock;
        cursor = new QueryCursor(clock, Duration.ZERO, _ -> Duration.ZERO);
        limiter = new PublishLimiter(reloadRequests, clock);
    }

    /** Watches the catalog until the thread is interrupted. */
    @Override
    public void run() {
        try {
            while (true) {
                if (configurations.all().stream()
                        .anyMatch(each -> !each.source().publish().isEmpty())) {
                    poll();
                }
                Duration delay = limiter.delay();
                if (delay.compareTo(MIN_POLL_INTERVAL) > 0) {
                    log.warn(
                            "publishing paused after too many reloads or rejected services: delay={}s",
                            Math.ceilDiv(delay.toMillis(), 1000));
                    clock.sleep(delay);
                } else {
                    clock.sleep(MIN_POLL_INTERVAL);
                }
            }
        } catch (InterruptedException e) {
            // The controller is stopping.
        }
    }

    /** Runs one blocking query. After a failure, the next call uses the next agent. */
    private void poll() throws InterruptedException {
        List<RegistryClient> all = agents.get();
        RegistryClient agent = all.get(agentIndex % all.size());
        try {
            String path = "/v1/catalog/services?wait=5s&index=" + cursor.index();
            RegistryClient.Response response = agent.get(path, REQUEST_TIMEOUT);
            switch (configurations.applyServiceList(oldestFirst(configurations.all(), agent, decode(response)))) {
                case NONE -> {}
                case VALIDATION -> limiter.charge();
                case RELOAD -> limiter.chargeReload();
            }
            cursor.onResponse(response.index().orElse(0));
        } catch (IOException | UncheckedIOException | ApiException e) {
            if (cursor.failures() == 0) {
                logFailure(agent, e);
            }
            cursor.onFailure();
            agentIndex++;
        }
    }

    /**
     * Returns the tags of all services, from the first agent of a configuration that responds.
     *
     * @throws IOException if none responds within the timeout
     */
    static Map<String, List<String>> listOnce(PublishedServices published, Duration timeout)
            throws IOException, InterruptedException {
        for (RegistryClient client : CatalogWatches.clients(published.config())) {
            try (client) {
                return oldestFirst(List.of(published), client, decode(client.get("/v1/catalog/services", timeout)));
            } catch (IOException | UncheckedIOException | ApiException e) {
                logFailure(client, e);
            }
        }
        throw new IOException("failed to list services: the request failed on every configured agent");
    }

    private static void logFailure(RegistryClient agent, Exception e) {
        String error = LogSanitizer.of(String.valueOf(e.getMessage()));
        log.warn("failed to list services for the publish rules: agent={} error=\"{}\"", agent.agent(), error);
    }

    private static Map<String, List<String>> decode(RegistryClient.Response response) throws IOException {
        if (!response.isOk()) {
            throw new IOException("status " + response.status() + ": " + response.text());
        }
        try (var memory = new DecodingMemory();
                JsonParser parser = Json.mapper().createParser(response.body())) {
            memory.reserveFor(parser);
            return Json.mapper().readValue(response.body(), new TypeReference<>() {});
        } catch (JacksonException e) {
            throw Json.checked(e);
        }
    }

    /**
     * Reorders the services so that every controller publishes the same ones. If there are more than a rule can
     * publish, services with a match that is not listed yet are moved to the end and sorted from oldest to newest.
     * Otherwise, and for equal ages, lowercase names come first, so that {@code Shop} does not take the host name of
     * {@code shop}.
     */
    private static Map<String, List<String>> oldestFirst(
            List<PublishedServices> configs, RegistryClient client, Map<String, List<String>> services)
            throws IOException, InterruptedException {
        Set<String> names = new HashSet<>();
        if (services.size() > PublishedServices.MAX_SERVICES) {
            configs.forEach(config -> names.addAll(config.newServices(services)));
        }
        Map<String, Long> createIndexes = new HashMap<>();
        for (String name : names) {
            byte[] body = client.get(UrlQuery.path("/v1/catalog/service/", name), REQUEST_TIMEOUT)
                    .body();
            for (CatalogService instance : DecodingMemory.read(body, CatalogService[].class)) {
                createIndexes.merge(name, instance.createIndex(), Math::min);
            }
        }
        Map<String, List<String>> sorted = new LinkedHashMap<>();
        services.keySet().stream()
                .sorted(Comparator.comparing((String name) -> createIndexes.getOrDefault(name, 0L))
                        .thenComparing(name -> !name.equals(name.toLowerCase(Locale.ROOT))))
                .forEach(name -> sorted.put(name, services.getOrDefault(name, List.of())));
        return sorted;
    }
}
