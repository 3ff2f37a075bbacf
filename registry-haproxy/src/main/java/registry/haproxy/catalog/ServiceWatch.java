package registry.haproxy.catalog;

import com.fasterxml.jackson.databind.JsonNode;
import com.google.errorprone.annotations.concurrent.GuardedBy;
import java.io.IOException;
import java.net.InetAddress;
import java.net.SocketTimeoutException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ThreadLocalRandom;
import java.util.function.Consumer;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import registry.api.json.GoDuration;
import registry.api.json.Json;
import registry.common.client.RegistryClient;
import registry.haproxy.config.ControllerConfig.ServiceConfig;
import registry.haproxy.config.LogSanitizer;

/**
 * A blocking query loop that watches the instances of one service, so that changes are seen within
 * milliseconds. It retries indefinitely: after an error it fails over to the next agent, and after
 * all agents have failed it waits with exponential backoff and jitter.
 */
final class ServiceWatch implements Runnable, AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(ServiceWatch.class);
    private static final Duration FIRST_PAUSE = Duration.ofMillis(100);
    private static final Duration LONGEST_PAUSE = Duration.ofMillis(700);
    private static final Duration MARGIN = Duration.ofSeconds(1);
    private static final Duration IMMEDIATE = Duration.ofSeconds(10);
    private static final int MOST_TOLD = 20;

    /** The maximum number of permissions that the registry accepts in one authorization request. */
    private static final int MOST_RIGHTS = 64;

    private static final Pattern SELECTION =
            Pattern.compile("(?<=[?&])(tag|node-meta|filter)=[^&]*&?");

    private final List<RegistryClient> agents;
    private final ServiceConfig service;
    private final Duration wait;
    private final DesiredState desired;
    private final Consumer<String> changed;

    private final HostResolver resolver;

    /** The last usable response of a service with host names. */
    @GuardedBy("this")
    private @Nullable Response lastResponse;

    /** A response with instances, which is not parsed again when a query times out unchanged. */
    private record Parsed(long index, int bodyHash, HealthResponse health) {}

    private @Nullable Parsed lastParsed;
    private int agent;
    private long index;
    private int failures;
    private boolean empty;
    private List<SkippedInstance> skipped = List.of();

    /**
     * The entries of a health response.
     *
     * @param unfiltered the entries without the service's selectors; only read if nothing matches
     */
    private record Response(List<JsonNode> entries, List<JsonNode> unfiltered, long index) {}

    /**
     * Creates a watch. Call {@link #run} or {@link #queryOnce} to use it.
     *
     * @param agents at least one agent; each is used until it fails, starting with the first
     * @param wait the wait time of a blocking query; the query times out after 17/16 of this time
     *     plus one second
     * @param onChange called with the key of each service whose instances have changed
     */
    ServiceWatch(
            List<RegistryClient> agents,
            ServiceConfig service,
            Duration wait,
            DesiredState desired,
            Consumer<String> changed) {
        this.agents = agents;
        this.service = service;
        this.wait = wait;
        this.desired = desired;
        this.changed = changed;
        this.resolver = new HostResolver(service, desired.resolved(service.key()), this::republish);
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
                RegistryClient client = agents.get(agent);
                try {
                    advance(ask(client));
                } catch (IOException | RuntimeException | Error e) {
                    failed(client, e.getMessage() == null ? e.toString() : e.getMessage());
                }
            }
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
    }

    /**
     * Queries the agents in order until one responds.
     *
     * @throws IOException if all agents fail
     */
    void once() throws IOException, InterruptedException {
        IOException failure = new IOException("no agents are configured");
        for (RegistryClient client : agents) {
            try {
                ask(client);
                return;
            } catch (IOException e) {
                String where = "services." + service.key() + ": " + client.agent();
                failure = new IOException(where + ": " + e.getMessage(), e);
            }
        }
        throw failure;
    }

    /**
     * Sends one query and applies the response to the desired state.
     *
     * @return the index of the response, unsigned
     * @throws IOException if the request fails or the response is unusable
     */
    private long ask(RegistryClient client) throws IOException, InterruptedException {
        String path = CatalogWatches.path(service);
        String waited = (path.contains("?") ? "&" : "?") + "wait=" + GoDuration.format(wait);
        String target = path + waited + "&index=" + Long.toUnsignedString(index);
        Duration patience =
                index == 0 ? IMMEDIATE : wait.multipliedBy(17).dividedBy(16).plus(MARGIN);
        RegistryClient.Answer answer;
        try {
            answer = client.get(target, patience);
        } catch (SocketTimeoutException e) {
            throw new IOException("request timed out after " + GoDuration.format(patience), e);
        }
        if (!answer.isOk()) {
            throw new IOException("status " + answer.status() + ": " + answer.text().strip());
        }
        // Without an index, the next query would not block and this would become a busy loop.
        long reported =
                answer.index()
                        .orElseThrow(
                                () -> new IOException("response has no X-Consul-Index header"));
        int bodyHash = Arrays.hashCode(answer.body());
        Parsed last = lastParsed;
        if (failures == 0
                && last != null
                && last.index() == reported
                && last.bodyHash() == bodyHash) {
            publish(last.health(), reported);
            return reported;
        }
        lastParsed = null;
        List<JsonNode> entries = HealthResponse.entries(answer.body());
        HealthResponse health = HealthResponse.of(entries, service, resolver.addresses());
        List<JsonNode> unfiltered = List.of();
        String all = SELECTION.matcher(path).replaceAll("");
        if (health.members().isEmpty() && health.failing().isEmpty() && !all.equals(path)) {
            // The unfiltered query distinguishes deregistered instances from those that no longer
            // match the selectors.
            unfiltered = HealthResponse.entries(client.get(all, IMMEDIATE).body());
        }
        if (health.members().isEmpty()
                && (answer.header("X-Consul-Results-Filtered-By-ACLs").isPresent()
                        || !mayReadKnown(client))) {
            throw new IOException(
                    "the ACL token lacks read permission for the service or its nodes");
        }
        if (failures > 0) {
            LOG.info("service query recovered: service={} agent={}", service.key(), client.agent());
            failures = 0;
        }
        if (service.hostnames()) {
            resolveAndPublish(new Response(entries, unfiltered, reported));
        } else {
            publish(health.among(HealthResponse.of(unfiltered, service, Map.of())), reported);
            lastParsed = health.members().isEmpty() ? null : new Parsed(reported, bodyHash, health);
        }
        return reported;
    }

    /**
     * Returns whether the ACL token can read the service and the nodes of its last known instances.
     * If it cannot, an empty response does not mean that the instances are gone.
     */
    private boolean mayReadKnown(RegistryClient client) throws IOException, InterruptedException {
        List<Map<String, String>> rights = new ArrayList<>();
        for (DesiredServer known : desired.lastKnownInstances(service.key())) {
            String node = known.name().replaceFirst("/.*", "");
            rights.add(Map.of("Resource", "node", "Access", "read", "Segment", node));
        }
        if (rights.isEmpty()) {
            return true;
        }
        rights.addFirst(
                Map.of("Resource", "service", "Access", "read", "Segment", service.service()));
        byte[] question = Json.write(rights.stream().distinct().limit(MOST_RIGHTS).toList());
        RegistryClient.Answer answer =
                client.send("POST", "/v1/internal/acl/authorize", question, IMMEDIATE);
        // The agent responds with 401 if ACLs are disabled.
        return answer.status() == 401
                || answer.isOk()
                        && Json.tree(answer.body())
                                .valueStream()
                                .allMatch(right -> right.path("Allow").asBoolean());
    }

    private void resolveAndPublish(Response response) throws InterruptedException {
        synchronized (this) {
            // The resolver is about to drop names that the previous response needs.
            lastResponse = null;
        }
        resolver.track(HealthResponse.hostnames(response.entries(), service));
        synchronized (this) {
            lastResponse = response;
            republish();
        }
    }

    /** Publishes the last response with the current addresses of its host names. */
    private synchronized void republish() {
        if (lastResponse != null) {
            Map<String, InetAddress> resolved = resolver.addresses();
            HealthResponse health = HealthResponse.of(lastResponse.entries(), service, resolved);
            HealthResponse all = HealthResponse.of(lastResponse.unfiltered(), service, resolved);
            desired.setResolved(service, resolved);
            publish(health.among(all), lastResponse.index());
        }
    }

    private void publish(HealthResponse health, long reported) {
        if (health.members().isEmpty() && !empty) {
            String path = CatalogWatches.path(service);
            LOG.warn("no healthy instances: service={} query={}", service.key(), path);
        }
        empty = health.members().isEmpty();
        tellNew(health.skipped());
        skipped = health.skipped();
        desired.answered(service, health, reported).forEach(changed);
    }

    /** Logs the instances that were not skipped in the previous response, up to a limit. */
    private void tellNew(List<SkippedInstance> now) {
        Set<SkippedInstance> news = new LinkedHashSet<>(now);
        skipped.forEach(news::remove);
        for (SkippedInstance one : news.stream().limit(MOST_TOLD).toList()) {
            LOG.warn(
                    "skipped instance: service={} instance={} reason=\"{}\"",
                    service.key(),
                    one.name(),
                    one.why());
        }
        if (news.size() > MOST_TOLD) {
            int more = news.size() - MOST_TOLD;
            LOG.warn(
                    "skipped more instances, run \"registry-haproxy status\" to list them: "
                            + "service={} count={}",
                    service.key(),
                    more);
        }
    }

    private void advance(long reported) throws InterruptedException {
        if (Long.compareUnsigned(reported, index) < 0) {
            // The index went backward because the cluster was restored or replaced. Reset it to
            // get a full response, and sleep in case this keeps happening.
            index = 0;
            pause(FIRST_PAUSE);
        } else {
            index = reported == 0 ? 1 : reported;
        }
    }

    private void failed(RegistryClient client, String why) throws InterruptedException {
        if (failures == 0) {
            LOG.warn(
                    "service query failed, keeping last known instances: service={} "
                            + "agent={} error=\"{}\"",
                    service.key(),
                    client.agent(),
                    LogSanitizer.of(why));
        }
        desired.failed(service, client.agent(), LogSanitizer.of(why));
        // Reset the index. If the cluster was replaced during the outage, the old index may be too
        // high, and the next query would block for the whole wait time.
        index = 0;
        failures++;
        agent = (agent + 1) % agents.size();
        if (failures % agents.size() == 0) {
            int round = Math.min(failures / agents.size(), 4);
            Duration pause = FIRST_PAUSE.multipliedBy(1L << (round - 1));
            pause(pause.compareTo(LONGEST_PAUSE) > 0 ? LONGEST_PAUSE : pause);
        }
    }

    /**
     * Sleeps for a random time between half of {@code maxDelay} and all of it, so that controllers
     * that share an agent do not retry simultaneously.
     */
    private static void pause(Duration longest) throws InterruptedException {
        long millis = longest.toMillis();
        Thread.sleep(ThreadLocalRandom.current().nextLong(millis / 2, millis + 1));
    }
}
