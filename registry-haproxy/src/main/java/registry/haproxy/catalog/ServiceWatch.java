package registry.haproxy.catalog;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import java.io.IOException;
import java.net.SocketTimeoutException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.concurrent.ThreadLocalRandom;
import java.util.function.Consumer;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import registry.api.AnyDatacenter;
import registry.api.duration.GoDuration;
import registry.api.json.Json;
import registry.common.client.RegistryClient;
import registry.common.client.UrlQuery;
import registry.common.task.Clock;
import registry.common.task.ExponentialBackoff;
import registry.common.task.QueryCursor;
import registry.haproxy.config.ControllerConfig.ServiceConfig;
import registry.haproxy.config.LogSanitizer;

/**
 * A blocking query loop that watches the instances of one service, so that changes are seen within milliseconds. It
 * retries indefinitely: after an error it fails over to the next agent, and after all agents have failed it waits with
 * exponential backoff and jitter.
 */
final class ServiceWatch implements Runnable, AutoCloseable {
    private static final Logger log = LoggerFactory.getLogger(ServiceWatch.class);
    private static final Duration MIN_QUERY_INTERVAL = Duration.ofMillis(100);
    private static final ExponentialBackoff BACKOFF = new ExponentialBackoff(100, 700);
    private static final Duration TIMEOUT_MARGIN = Duration.ofSeconds(1);
    private static final Duration REQUEST_TIMEOUT = Duration.ofSeconds(10);
    private static final int MAX_LOGGED_SKIPS = 20;
    private static final int MAX_ERROR_LENGTH = 200;

    /** The maximum number of permissions that the registry accepts in one authorization request. */
    private static final int MAX_PERMISSION_CHECKS = 64;

    private static final Pattern SELECTOR_PARAMETERS = Pattern.compile("(?<=[?&])(tag|node-meta|filter)=[^&]*&?");

    private static final String READ_DENIED =
            "the ACL token lacks read permission for the service or its nodes, or the agent could "
                    + "not verify the token's permissions; grant service:read and node:read";

    private final List<RegistryClient> agents;
    private final ServiceConfig service;
    private final Duration wait;
    private final DesiredState desired;
    private final Consumer<String> onChange;

    private final Clock clock;
    private final QueryCursor cursor;
    private final HostResolver resolver;

    /**
     * The last usable response, which is published again when a host name resolves to a new address. Only set if the
     * service allows host names.
     */
    @GuardedBy("this")
    private @Nullable Response lastResponse;

    private int agentIndex;
    private boolean empty;
    private boolean isDenied;

    /** Whether silent local instances keep a service with {@code datacenter: any} from failing over. */
    private boolean staysLocal;

    private List<SkippedInstance> skipped = List.of();

    /**
     * The entries of a health response.
     *
     * @param unfiltered the entries returned by a second query that omits the service's selectors. That query is sent
     *     only if {@code entries} contains no healthy, draining or failing instance, so there are normally none.
     */
    private record Response(HealthEntries entries, HealthEntries unfiltered, long index) {}

    /** An entry in a request to {@code /v1/internal/acl/authorize}. */
    private record Permission(String resource, String segment, String access) {}

    /** The response to a {@link Permission}. */
    private record Decision(boolean allow) {}

    /**
     * Creates a watch. Call {@link #run} or {@link #queryOnce} to use it.
     *
     * @param agents the agents to query, of which there must be at least one. The watch starts with the first agent and
     *     switches to the next one after a failure.
     * @param wait the {@code wait} parameter of blocking queries. A blocking query times out after {@code wait + wait /
     *     16} plus one second, because the server adds up to {@code wait / 16} of jitter.
     * @param onChange called with the key of each service whose instances have changed
     */
    ServiceWatch(
            List<RegistryClient> agents,
            ServiceConfig service,
            Duration wait,
            DesiredState desired,
            Consumer<String> onChange,
            Clock clock) {
        this.clock = clock;
        this.cursor = new QueryCursor(clock, MIN_QUERY_INTERVAL, this::backoff);
        this.agents = agents;
        this.service = service;
        this.wait = wait;
        this.desired = desired;
        this.onChange = onChange;
        this.resolver = new HostResolver(service, desired.resolved(service), this::republish, clock);
    }

    /** Stops resolving host names. */
    @Override
    public void close() {
        resolver.close();
    }

    /** Runs blocking queries until the thread is interrupted. */
    @Override
    public void run() {
        try {
            while (!Thread.currentThread().isInterrupted()) {
                RegistryClient client = agents.get(agentIndex);
                try {
                    clock.sleep(cursor.onResponse(query(client)));
                } catch (IOException | RuntimeException | Error e) {
                    handleFailure(client, e);
                }
            }
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
    }

    /**
     * Queries the agents in order until one returns a usable response, and applies that response to the desired state.
     *
     * @throws IOException if all agents fail
     */
    void queryOnce() throws IOException, InterruptedException {
        IOException failure = new IOException("no agents are configured");
        for (RegistryClient client : agents) {
            try {
                query(client);
                return;
            } catch (IOException e) {
                String context = "services." + service.key() + ": " + client.agent();
                failure = new IOException(context + ": " + e.getMessage(), e);
                if (rejectsFilter(client)) {
                    throw new CatalogWatches.InvalidFilterException(context + ": " + e.getMessage());
                }
            }
        }
        throw failure;
    }

    // Like Consul, the agent uses the same status for an invalid filter as for its own failures.
    private boolean rejectsFilter(RegistryClient client) throws InterruptedException {
        String path = CatalogWatches.path(service);
        try {
            return service.selector().filter() != null
                    && client.get(SELECTOR_PARAMETERS.matcher(path).replaceAll(""), REQUEST_TIMEOUT)
                            .isOk()
                    && !client.get(path, REQUEST_TIMEOUT).isOk();
        } catch (IOException e) {
            return false;
        }
    }

    /**
     * Sends one query and applies the response to the desired state.
     *
     * @return the index of the response, unsigned
     * @throws IOException if the request fails or the response is unusable
     */
    private long query(RegistryClient client) throws IOException, InterruptedException {
        String path = CatalogWatches.path(service);
        String localPath = path.replace("dc=" + AnyDatacenter.NAME, "dc=");
        if (staysLocal) {
            // The query of all datacenters is not woken by the end of the silence.
            staysLocal = false;
            var _ = get(client, localPath, AnyDatacenter.raftIndex(cursor.index()));
            return 0;
        }
        RegistryClient.Response response = get(client, path, cursor.index());
        boolean hasFailed = response.status() == 500;
        if (desired.isLocalWithFailover(service) && (hasFailed || AnyDatacenter.code(indexOf(response)) != 0)) {
            // The agent fails over even if the local instances are only silent. The query fails if
            // another datacenter is unreachable, and the local instances must still be drained or removed.
            RegistryClient.Response local = client.get(localPath, REQUEST_TIMEOUT);
            long localIndex = AnyDatacenter.index(indexOf(local), 0);
            boolean isServed = classify(HealthEntries.parse(local.body()).passingOrSilent(), resolver.addresses())
                    .hasHealthy();
            if (hasFailed || isServed) {
                apply(client, localPath, local, localIndex);
            }
            if (isServed) {
                staysLocal = true;
                desired.recordSuccess(service);
                return localIndex;
            }
        }
        long responseIndex = indexOf(response);
        apply(client, path, response, responseIndex);
        desired.recordSuccess(service);
        if (cursor.failures() > 0) {
            log.info("service query recovered: service={} agent={}", service.key(), client.agent());
        }
        return responseIndex;
    }

    /** Sends a query that blocks until the result's index exceeds {@code index}, unless that is 0. */
    private RegistryClient.Response get(RegistryClient client, String path, long index)
            throws IOException, InterruptedException {
        String waitParameter = (path.contains("?") ? "&" : "?") + "wait=" + GoDuration.format(wait);
        Duration timeout = index == 0
                ? REQUEST_TIMEOUT
                : wait.multipliedBy(17).dividedBy(16).plus(TIMEOUT_MARGIN);
        try {
            return client.get(path + waitParameter + "&index=" + Long.toUnsignedString(index), timeout);
        } catch (SocketTimeoutException e) {
            throw new IOException("request timed out after " + GoDuration.format(timeout), e);
        }
    }

    /**
     * Returns the index of a successful response.
     *
     * @throws IOException if the response is an error or has no index
     */
    private static long indexOf(RegistryClient.Response response) throws IOException {
        if (!response.isOk()) {
            throw new IOException(
                    "status " + response.status() + ": " + response.text().strip());
        }
        // Without an index, the next query would not block, and the watch would busy-loop.
        return response.index().orElseThrow(() -> new IOException("response has no X-Consul-Index header"));
    }

    private void apply(RegistryClient client, String path, RegistryClient.Response response, long responseIndex)
            throws IOException, InterruptedException {
        HealthEntries entries = HealthEntries.parse(response.body());
        Set<String> hostnames =
                service.addressing().hostnames() ? HealthResponse.hostnames(entries, service) : Set.of();
        // An instance counts as healthy only when its name is resolved.
        resolver.track(hostnames);
        HealthResponse health = classify(entries, resolver.addresses());
        HealthEntries unfiltered = HealthEntries.NONE;
        String unfilteredPath = SELECTOR_PARAMETERS.matcher(path).replaceAll("");
        if (health.instances().isEmpty() && health.failing().isEmpty() && !unfilteredPath.equals(path)) {
            // Repeat the query without its tag, node-meta and filter parameters. This shows whether
            // the instances were deregistered or only stopped matching those parameters.
            unfiltered = HealthEntries.parse(
                    client.get(unfilteredPath, REQUEST_TIMEOUT).body());
        }
        boolean isEmpty = !health.hasHealthy();
        boolean isFiltered =
                response.header("X-Consul-Results-Filtered-By-ACLs").isPresent();
        // A permission that has just been restored may still have been missing during the query.
        boolean wasDenied = isDenied;
        isDenied = isEmpty && !canReadMissingInstances(client, health);
        if (isEmpty
                && (isDenied
                        || wasDenied
                        || (isFiltered && desired.lastKnownInstances(service).isEmpty()))) {
            throw new IOException(READ_DENIED);
        }
        if (service.addressing().hostnames()) {
            replaceResponse(new Response(entries, unfiltered, responseIndex), hostnames);
        } else {
            publish(health.withUnselected(classify(unfiltered, Map.of())), responseIndex);
        }
        if (isEmpty && isFiltered) {
            // The response is valid for the known instances, so a former primary has been removed.
            // Its replacement may be among the hidden ones.
            throw new IOException(READ_DENIED);
        }
    }

    private HealthResponse classify(HealthEntries entries, Map<String, HostAddresses> resolved) {
        return HealthResponse.of(entries, service, resolved, desired.currentInstances(service));
    }

    /**
     * Returns whether the ACL token can read the service and the nodes of the known instances that a response lacks. If
     * not, their absence and a lower index may be the result of ACL filtering, instead of a deregistration or a loss of
     * data.
     *
     * <p>At most {@code MAX_PERMISSION_CHECKS} permissions are checked: first the one for the service, and then one for
     * each node. If no instance is missing, no request is sent.
     */
    private boolean canReadMissingInstances(RegistryClient client, HealthResponse health)
            throws IOException, InterruptedException {
        Set<Endpoint> listed = new HashSet<>(health.failing());
        health.instances().forEach(instance -> listed.add(instance.endpoint()));
        List<Permission> permissions = new ArrayList<>();
        for (DesiredServer known : desired.lastKnownInstances(service)) {
            if (!listed.contains(known.endpoint())) {
                permissions.add(new Permission("node", known.node(), "read"));
            }
        }
        if (permissions.isEmpty()) {
            return true;
        }
        permissions.addFirst(new Permission("service", service.service(), "read"));
        byte[] body = Json.write(
                permissions.stream().distinct().limit(MAX_PERMISSION_CHECKS).toList());
        // A token can have other permissions in another datacenter.
        String datacenter = Objects.requireNonNullElse(service.selector().datacenter(), "");
        var query = new UrlQuery();
        query.addIfNotEmpty("dc", datacenter.equals(AnyDatacenter.NAME) ? "" : datacenter);
        String path = "/v1/internal/acl/authorize" + query.encoded();
        RegistryClient.Response response = client.send("POST", path, body, REQUEST_TIMEOUT);
        // The agent responds with 401 if ACLs are disabled.
        return response.status() == 401
                || (response.isOk()
                        && Stream.of(Json.read(response.body(), Decision[].class))
                                .allMatch(Decision::allow));
    }

    private void replaceResponse(Response response, Set<String> hostnames) {
        synchronized (this) {
            // The resolver is about to forget host names that only the previous response uses.
            // Clear that response so that it cannot be republished with those addresses missing.
            lastResponse = null;
        }
        resolver.retain(hostnames);
        synchronized (this) {
            lastResponse = response;
            republish();
        }
    }

    /** Publishes the last response with the current addresses of its host names. */
    private synchronized void republish() {
        if (lastResponse != null) {
            Map<String, HostAddresses> resolved = resolver.addresses();
            HealthResponse health = classify(lastResponse.entries(), resolved);
            HealthResponse all = classify(lastResponse.unfiltered(), resolved);
            desired.setResolved(service, resolved);
            publish(health.withUnselected(all), lastResponse.index());
        }
    }

    private void publish(HealthResponse health, long responseIndex) {
        if (health.instances().isEmpty() && !empty) {
            String path = CatalogWatches.path(service);
            log.warn("no healthy, usable instances: service={} query={}", service.key(), path);
        }
        empty = health.instances().isEmpty();
        logNewlySkipped(health.skipped());
        skipped = health.skipped();
        desired.applyResponse(service, health, responseIndex).forEach(onChange);
    }

    /**
     * Logs up to {@code MAX_LOGGED_SKIPS} of the skipped instances. An instance is not logged again if the previous
     * response skipped it for the same reason.
     */
    private void logNewlySkipped(List<SkippedInstance> current) {
        Set<SkippedInstance> added = new LinkedHashSet<>(current);
        skipped.forEach(added::remove);
        for (SkippedInstance instance : added.stream().limit(MAX_LOGGED_SKIPS).toList()) {
            log.warn(
                    "skipped instance: service={} instance={} reason=\"{}\"",
                    service.key(),
                    instance.name(),
                    instance.reason());
        }
        if (added.size() > MAX_LOGGED_SKIPS) {
            int omitted = added.size() - MAX_LOGGED_SKIPS;
            log.warn(
                    "skipped additional instances; run \"registry-haproxy status\" to list them: service={} count={}",
                    service.key(),
                    omitted);
        }
    }

    private void handleFailure(RegistryClient client, Throwable error) throws InterruptedException {
        String reason = Objects.requireNonNullElse(error.getMessage(), error.toString());
        if (cursor.failures() == 0) {
            log.warn(
                    "service query failed, keeping last known instances: service={} agent={} error=\"{}\"",
                    service.key(),
                    client.agent(),
                    LogSanitizer.of(reason));
        }
        desired.recordFailure(service, client.agent(), LogSanitizer.of(reason, MAX_ERROR_LENGTH));
        agentIndex = (agentIndex + 1) % agents.size();
        clock.sleep(cursor.onFailure());
    }

    /**
     * Returns the delay after a failure, which is zero until every agent has been tried. The jitter keeps controllers
     * that use the same agent from retrying simultaneously.
     */
    private Duration backoff(int failures) {
        if (failures % agents.size() != 0) {
            return Duration.ZERO;
        }
        long millis = BACKOFF.delayMillis(failures / agents.size());
        return Duration.ofMillis(ThreadLocalRandom.current().nextLong(millis / 2, millis + 1));
    }
}
