package registry.haproxy.reconcile;

import com.fasterxml.jackson.core.JsonParser;
import com.fasterxml.jackson.core.type.TypeReference;
import com.google.errorprone.annotations.concurrent.GuardedBy;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collection;
import java.util.Comparator;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Set;
import java.util.function.Consumer;
import java.util.function.LongSupplier;
import java.util.function.Supplier;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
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
import registry.haproxy.catalog.DesiredState;
import registry.haproxy.config.ControllerConfig;
import registry.haproxy.config.ControllerConfig.ServiceConfig;
import registry.haproxy.config.LogSanitizer;
import registry.haproxy.config.PublishRule;
import registry.haproxy.reload.ConfigWriter;
import registry.haproxy.render.ConfigFile;

/**
 * A watch on the catalog that adds a backend and a route for each {@code publish} rule and each service that has the
 * rule's tag. The route is derived only from the service name, because ACLs protect service names but not tags or
 * metadata.
 */
public final class PublishedServices implements Runnable {
    private static final Logger log = LoggerFactory.getLogger(PublishedServices.class);

    /**
     * The maximum number of services for each publish rule. Each service needs one connection to the agent, and memory
     * in the controller and in HAProxy.
     */
    private static final int MAX_SERVICES = 1000;

    private static final int MAX_REPORTED_ERRORS = 20;
    private static final Pattern DNS_LABEL = Pattern.compile("[A-Za-z0-9_]([A-Za-z0-9_-]{0,61}[A-Za-z0-9_])?");
    private static final Duration REQUEST_TIMEOUT = Duration.ofSeconds(10);
    private static final Duration REFRESH_TIMEOUT = Duration.ofSeconds(2);
    private static final Duration MIN_POLL_INTERVAL = Duration.ofMillis(500);

    /**
     * A service that has the tag of a publish rule.
     *
     * @param rule the {@linkplain PublishRule#name name} of the rule
     */
    public record Match(String rule, String service) {
        String backend() {
            return PublishRule.backend(rule, service);
        }
    }

    private final DesiredState desired;
    private final Clock clock;
    private final QueryCursor cursor;
    private final PublishLimiter limiter;
    private final Supplier<List<RegistryClient>> agents;
    private final Consumer<ControllerConfig> onChange;

    /** The matches to publish, oldest first. If a rule gives two services the same route, the older one keeps it. */
    @GuardedBy("this")
    private final Set<Match> listed = new LinkedHashSet<>();

    /** The {@code haproxy -c} error for each backend that HAProxy rejected. */
    @GuardedBy("this")
    private final Map<Match, String> rejected = new HashMap<>();

    /**
     * The tags of the services that matched a rule in the last response. With them, a reload that changes a rule's tag
     * keeps its services even if no agent responds.
     */
    @GuardedBy("this")
    private final Map<String, List<String>> tags = new LinkedHashMap<>();

    /** The names of the rules at the time of the last response. */
    @GuardedBy("this")
    private Set<String> listedRules = Set.of();

    private volatile ControllerConfig baseConfig;

    @GuardedBy("this")
    private ControllerConfig effectiveConfig;

    /** The last configuration that passed validation, whose routes HAProxy may be serving. */
    @GuardedBy("this")
    private ControllerConfig lastValidConfig;

    private int agentIndex;

    /**
     * Creates a watch. It initially publishes the services that the previous run saved, so that they are served even if
     * the registry is unavailable.
     *
     * @param agents the agents to query; the watch switches to the next one after a failure
     * @param onChange receives the configuration with the published services added
     * @param reloadRequests supplies the number of HAProxy reloads that have been requested so far
     */
    public PublishedServices(
            ControllerConfig baseConfig,
            DesiredState desired,
            Supplier<List<RegistryClient>> agents,
            Consumer<ControllerConfig> onChange,
            LongSupplier reloadRequests,
            Clock clock) {
        this.clock = clock;
        cursor = new QueryCursor(clock, Duration.ZERO, _ -> Duration.ZERO);
        limiter = new PublishLimiter(reloadRequests, clock);
        this.baseConfig = baseConfig;
        this.desired = desired;
        this.agents = agents;
        this.onChange = onChange;
        for (String key : desired.keys()) {
            for (PublishRule rule : baseConfig.publish()) {
                String name = rule.serviceOf(key).orElse(null);
                if (name != null
                        && desired.view(rule.services(name, Set.of()).getFirst())
                                .isKnown()) {
                    listed.add(new Match(rule.name(), name));
                }
            }
        }
        effectiveConfig = withPublished(baseConfig, listed, rejected);
        List<ServiceConfig> written = ConfigWriter.readServices(baseConfig.dataDir());
        lastValidConfig = written.isEmpty() ? effectiveConfig : baseConfig.with(written, List.of());
    }

    /**
     * Queries the catalog once, and returns the configuration with the published services added.
     *
     * @throws IOException if no agent responds
     */
    public static ControllerConfig fetch(ControllerConfig baseConfig) throws IOException, InterruptedException {
        List<RegistryClient> agents = CatalogWatches.clients(baseConfig);
        var published = new PublishedServices(
                baseConfig, DesiredState.of(baseConfig), () -> agents, _ -> {}, () -> 0, Clock.SYSTEM);
        for (int tries = 0; tries < agents.size(); tries++) {
            if (published.poll()) {
                return published.served();
            }
        }
        throw new IOException("failed to list services: the request failed on every configured agent");
    }

    /**
     * Applies a reloaded configuration, and retries the services that HAProxy rejected. This first lists the services,
     * so that a route that moves to a rule is never missing. That blocks for up to two seconds for each agent that does
     * not respond.
     */
    public void updateConfig(ControllerConfig next) {
        updateConfig(next, listServices(next));
    }

    /** Returns the tags of all services, or an empty map if there is no rule or no agent responds. */
    private Map<String, List<String>> listServices(ControllerConfig next) {
        if (next.publish().isEmpty()) {
            return Map.of();
        }
        for (RegistryClient client : CatalogWatches.clients(next)) {
            try (client) {
                Map<String, List<String>> services = decode(client.get("/v1/catalog/services", REFRESH_TIMEOUT));
                return oldestFirst(next, client, services);
            } catch (IOException | UncheckedIOException | ApiException e) {
                log.debug("failed to list services: error=\"{}\"", e.toString());
            } catch (InterruptedException e) {
                Thread.currentThread().interrupt();
            }
        }
        return Map.of();
    }

    /** Applies a configuration, given the tags of services that the watch may not have listed. */
    synchronized void updateConfig(ControllerConfig next, Map<String, List<String>> services) {
        if (!services.isEmpty()) {
            listedRules = ruleNames(next);
        }
        baseConfig = next.withAwaitsServiceList(!listedRules.containsAll(ruleNames(next)));
        notifyAll();
        rejected.clear();
        listed.addAll(matches(next, services.isEmpty() ? tags : services));
        serve(validatedConfig());
    }

    private static Set<String> ruleNames(ControllerConfig config) {
        return config.publish().stream().map(PublishRule::name).collect(Collectors.toSet());
    }

    /** Watches the catalog until the thread is interrupted. */
    @Override
    public void run() {
        try {
            while (true) {
                awaitPublishRules();
                poll();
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

    /** Blocks while the configuration has no publish rules. */
    private synchronized void awaitPublishRules() throws InterruptedException {
        while (baseConfig.publish().isEmpty()) {
            wait();
        }
    }

    /**
     * Runs one blocking query and returns whether it succeeded. After a failure, the next call uses the next agent. If
     * there are no publish rules, returns true without sending a query.
     */
    private boolean poll() throws InterruptedException {
        if (baseConfig.publish().isEmpty()) {
            return true;
        }
        List<RegistryClient> all = agents.get();
        RegistryClient agent = all.get(agentIndex % all.size());
        try {
            String path = "/v1/catalog/services?wait=5s&index=" + cursor.index();
            RegistryClient.Response response = agent.get(path, REQUEST_TIMEOUT);
            applyServiceList(oldestFirst(baseConfig, agent, decode(response)));
            cursor.onResponse(response.index().orElse(0));
            return true;
        } catch (IOException | UncheckedIOException | ApiException e) {
            if (cursor.failures() == 0) {
                log.warn(
                        "failed to list services for the publish rules: agent={} error=\"{}\"",
                        agent.agent(),
                        LogSanitizer.of(String.valueOf(e.getMessage())));
            }
            cursor.onFailure();
            agentIndex++;
            return false;
        }
    }

    private static Map<String, List<String>> decode(RegistryClient.Response response) throws IOException {
        if (!response.isOk()) {
            throw new IOException("status " + response.status() + ": " + response.text());
        }
        try (var memory = new DecodingMemory();
                JsonParser parser = Json.mapper().createParser(response.body())) {
            memory.reserveFor(parser);
            return Json.mapper().readValue(response.body(), new TypeReference<>() {});
        }
    }

    /**
     * Reorders the services so that every controller publishes the same ones. If there are more than
     * {@code MAX_SERVICES}, services with a match that is not yet {@code listed} are moved to the end and sorted from
     * oldest to newest. Otherwise, and for equal ages, lowercase names come first, so that {@code Shop} does not take
     * the host name of {@code shop}.
     */
    private Map<String, List<String>> oldestFirst(
            ControllerConfig config, RegistryClient client, Map<String, List<String>> services)
            throws IOException, InterruptedException {
        Map<String, Long> createIndexes = new HashMap<>();
        for (Match match : matches(config, services)) {
            String name = match.service();
            if (services.size() > MAX_SERVICES && !isListed(match) && !createIndexes.containsKey(name)) {
                byte[] body = client.get(UrlQuery.path("/v1/catalog/service/", name), REQUEST_TIMEOUT)
                        .body();
                for (CatalogService instance : DecodingMemory.read(body, CatalogService[].class)) {
                    createIndexes.merge(name, instance.createIndex(), Math::min);
                }
            }
        }
        Map<String, List<String>> sorted = new LinkedHashMap<>();
        services.keySet().stream()
                .sorted(Comparator.comparing((String name) -> createIndexes.getOrDefault(name, 0L))
                        .thenComparing(name -> !name.equals(name.toLowerCase(Locale.ROOT))))
                .forEach(name -> sorted.put(name, services.getOrDefault(name, List.of())));
        return sorted;
    }

    private synchronized ControllerConfig served() {
        return effectiveConfig;
    }

    private synchronized boolean isListed(Match match) {
        return listed.contains(match);
    }

    /** Returns the matches in the order of {@code services}, which maps each name to its tags. */
    private static Set<Match> matches(ControllerConfig config, Map<String, List<String>> services) {
        Set<Match> matches = new LinkedHashSet<>();
        services.forEach((name, serviceTags) -> {
            for (PublishRule rule : config.publish()) {
                if (serviceTags != null && serviceTags.contains(rule.tag())) {
                    matches.add(new Match(rule.name(), name));
                }
            }
        });
        return matches;
    }

    /**
     * Updates the set of published services from a {@code /v1/catalog/services} response. If this changes the
     * configuration, validates the new configuration and passes it to {@code onChange}. To avoid a reload, a response
     * that only removes services is ignored, unless other services could not be published.
     */
    @SuppressWarnings("GuardedBy") // The lambdas run before the lock is released.
    synchronized void applyServiceList(Map<String, List<String>> services) {
        Set<Match> current = matches(baseConfig, services);
        listedRules = ruleNames(baseConfig);
        baseConfig = baseConfig.withAwaitsServiceList(false);
        tags.clear();
        current.forEach(match -> tags.put(match.service(), services.getOrDefault(match.service(), List.of())));
        // Ignore an update that only removes services, so that a deregistration does not cause a reload. The unused
        // backends are removed with the next update that is applied. Do not ignore the update while some services could
        // not be published, because the removal may make room for them.
        if (!listed.containsAll(current)
                || !effectiveConfig.unpublishedServices().isEmpty()) {
            listed.removeIf(match -> !current.contains(match) && !hasInstances(match));
            listed.addAll(current);
        } else if (!effectiveConfig.awaitsServiceList()) {
            return;
        }
        if (!withPublished(baseConfig, listed, rejected).equals(effectiveConfig)) {
            int rejectedBefore = rejected.size();
            ControllerConfig next = validatedConfig();
            if (rejected.size() > rejectedBefore || next.services().equals(effectiveConfig.services())) {
                // A service that cannot be published causes no reload, but it does cause validations.
                limiter.charge();
            } else {
                limiter.chargeReload();
            }
            serve(next);
        }
    }

    /**
     * Returns the configuration without the services that HAProxy rejects, so that one invalid service cannot block
     * updates to the other services.
     */
    @GuardedBy("this")
    private ControllerConfig validatedConfig() {
        ControllerConfig next = withPublished(baseConfig, listed, rejected);
        while (recordRejections(next)) {
            next = withPublished(baseConfig, listed, rejected);
        }
        return next;
    }

    /**
     * Returns whether the desired state has at least one instance of the published service. This includes stale
     * instances, which the controller keeps if the registry loses its data.
     */
    @GuardedBy("this")
    private boolean hasInstances(Match match) {
        return effectiveConfig.services().stream()
                .filter(service -> isBackendOf(match, service))
                .anyMatch(service -> !desired.view(service).instances().isEmpty());
    }

    /** Returns whether a backend is that of the match, or that of its backup datacenter. */
    private static boolean isBackendOf(Match match, ServiceConfig service) {
        return service.service().equals(match.service()) && service.key().startsWith(match.backend());
    }

    /**
     * Validates the configuration with {@code haproxy -c}. If that fails, marks each published service that is named in
     * the error message as rejected. Returns whether any service was newly rejected.
     *
     * <p>A service whose route is in use is not marked, because the cause is then an edit, such as a typo in its rule.
     * The reconciler rejects that edit as a whole, and the route keeps serving.
     */
    @GuardedBy("this")
    private boolean recordRejections(ControllerConfig next) {
        int before = rejected.size();
        String error;
        try {
            error = next.services().equals(baseConfig.services()) ? null : ConfigFile.validationError(next);
        } catch (IOException e) {
            return false; // The reconciler will hit the same error and report it.
        }
        if (error == null) {
            lastValidConfig = next;
            return false;
        }
        Set<String> inUse = new HashSet<>();
        lastValidConfig.services().forEach(service -> inUse.addAll(service.entryPoints()));
        Set<String> kept = next.services().stream()
                .filter(service -> service.entryPoints().stream().anyMatch(inUse::contains))
                .map(ServiceConfig::key)
                .collect(Collectors.toSet());
        for (ServiceConfig service : next.services()) {
            String key = service.key();
            if (error.matches("(?s)(.*[^\\w:.-])?" + Pattern.quote(key) + "([^\\w:.-].*)?")) {
                for (Match match : listed) {
                    if (isBackendOf(match, service) && !kept.contains(match.backend())) {
                        rejected.put(match, error);
                    }
                }
            }
        }
        return rejected.size() > before;
    }

    @GuardedBy("this")
    @SuppressWarnings("GuardedBy") // The lambdas run before the lock is released.
    private void serve(ControllerConfig next) {
        if (Thread.currentThread().isInterrupted()) {
            // The controller is stopping, and the interrupt may have canceled the validation.
            return;
        }
        next.unpublishedServices().stream()
                .filter(entry -> !effectiveConfig.unpublishedServices().contains(entry))
                .forEach(entry -> log.warn("failed to publish service: error=\"{}\"", entry));
        effectiveConfig = next;
        onChange.accept(next);
    }

    /**
     * Returns the configuration, extended with a backend and a route for each match. The rules affect each other only
     * if they create an identical route, which goes to the first rule. A match that cannot be published is listed in
     * {@link ControllerConfig#unpublishedServices}.
     *
     * @param listed the matches, oldest first
     * @param rejected the validation errors of the matches that must not be added
     */
    public static ControllerConfig withPublished(
            ControllerConfig baseConfig, Collection<Match> listed, Map<Match, String> rejected) {
        List<ServiceConfig> services = new ArrayList<>(baseConfig.services());
        // A backup datacenter's backend skips its rules during a failover, so no other service may fail over to it.
        Set<String> keys = services.stream()
                .map(ServiceConfig::key)
                .filter(key -> !baseConfig.isBackupDatacenter(key))
                .collect(Collectors.toSet());
        var owners = new RouteOwners(baseConfig.services());
        Set<String> errors = new LinkedHashSet<>();
        for (PublishRule rule : baseConfig.publish()) {
            int publishedCount = 0;
            for (Match match : listed) {
                String name = match.service();
                if (!match.rule().equals(rule.name()) || owners.isOverridden(rule, name)) {
                    continue;
                }
                ServiceConfig owner = owners.conflicting(rule, name);
                String error = rejected.get(match);
                if (!DNS_LABEL.matcher(name).matches()) {
                    error = "name is not a valid DNS label";
                } else if (owner != null) {
                    error = (rule.hasHostPerService() ? "host name" : "path") + " is already used by " + owner.key();
                } else if (publishedCount >= MAX_SERVICES) {
                    error = "the publish rule for the tag %s has reached its limit of %d services"
                            .formatted(rule.tag(), MAX_SERVICES);
                }
                if (error == null) {
                    List<ServiceConfig> added = rule.services(name, keys);
                    owners.addPublished(added.getFirst());
                    services.addAll(added);
                    publishedCount++;
                } else if (errors.size() < MAX_REPORTED_ERRORS) {
                    errors.add(LogSanitizer.of(name) + ": " + error);
                }
            }
        }
        return baseConfig.with(services, List.copyOf(errors));
    }
}
