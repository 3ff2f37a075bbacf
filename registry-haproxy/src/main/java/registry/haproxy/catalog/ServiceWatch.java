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
 * Asks for the instances of one service with {@code index} and {@code wait}, again and again, so
 * that each change is known within milliseconds. It never gives up: after an error it asks the next
 * agent, and pauses when all have failed.
 */
final class ServiceWatch implements Runnable, AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(ServiceWatch.class);
    private static final Duration FIRST_PAUSE = Duration.ofMillis(100);
    private static final Duration LONGEST_PAUSE = Duration.ofMillis(700);
    private static final Duration MARGIN = Duration.ofSeconds(1);
    private static final Duration IMMEDIATE = Duration.ofSeconds(10);
    private static final int MOST_TOLD = 20;

    /** The registry takes no longer question for them. */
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
     * @param agents at least one; the first is asked until it fails
     * @param wait the longest hold; an agent that is silent for wait × 17/16 and a margin counts as
     *     failed
     * @param changed gets the key of the service when its instances have changed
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

    /** Asks until the thread is interrupted. */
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
     * Asks the agents in their order until one answers.
     *
     * @throws IOException when none does
     */
    void once() throws IOException, InterruptedException {
        IOException failure = new IOException("no agent to ask");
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
     * Takes up an agent's answer.
     *
     * @return its index, unsigned
     * @throws IOException when there is none, or none that can be used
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
            throw new IOException("no answer within " + GoDuration.format(patience), e);
        }
        if (!answer.isOk()) {
            throw new IOException("status " + answer.status() + ": " + answer.text().strip());
        }
        // Without an index nothing would hold the next question back.
        long reported =
                answer.index()
                        .orElseThrow(() -> new IOException("the answer lacks X-Consul-Index"));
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
            // Distinguishes deregistered instances from those that no longer match the selectors.
            unfiltered = HealthResponse.entries(client.get(all, IMMEDIATE).body());
        }
        if (health.members().isEmpty()
                && (answer.header("X-Consul-Results-Filtered-By-ACLs").isPresent()
                        || !mayReadKnown(client))) {
            throw new IOException("the token may not read the service or its nodes");
        }
        if (failures > 0) {
            LOG.info("service={} agent={} answers again", service.key(), client.agent());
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

    /** Whether the answer would list the instances known so far if they were still there. */
    private boolean mayReadKnown(RegistryClient client) throws IOException, InterruptedException {
        List<Map<String, String>> rights = new ArrayList<>();
        for (DesiredServer known : desired.known(service.key())) {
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
        // Without access control the agent refuses the question.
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
            LOG.warn("service={} has no healthy instance: {}", service.key(), path);
        }
        empty = health.members().isEmpty();
        tellNew(health.skipped());
        skipped = health.skipped();
        desired.answered(service, health, reported).forEach(changed);
    }

    /** Logs each skipped instance once while it is skipped, and of very many only the first. */
    private void tellNew(List<SkippedInstance> now) {
        Set<SkippedInstance> news = new LinkedHashSet<>(now);
        skipped.forEach(news::remove);
        for (SkippedInstance one : news.stream().limit(MOST_TOLD).toList()) {
            LOG.warn("service={} skipped instance={}: {}", service.key(), one.name(), one.why());
        }
        if (news.size() > MOST_TOLD) {
            int more = news.size() - MOST_TOLD;
            LOG.warn("service={} skipped {} more instances, see status", service.key(), more);
        }
    }

    private void advance(long reported) throws InterruptedException {
        if (Long.compareUnsigned(reported, index) < 0) {
            // Another history (restored, or a new cluster): read everything again, and do not loop
            // without a pause if the index keeps changing.
            index = 0;
            pause(FIRST_PAUSE);
        } else {
            index = reported == 0 ? 1 : reported;
        }
    }

    private void failed(RegistryClient client, String why) throws InterruptedException {
        if (failures == 0) {
            LOG.warn(
                    "service={} agent={} cannot be asked, keeping what is known: {}",
                    service.key(),
                    client.agent(),
                    LogSanitizer.of(why));
        }
        desired.failed(service, client.agent(), LogSanitizer.of(why));
        // An index from before a failure may be above that of a new cluster. The query would then
        // block until its time has passed.
        index = 0;
        failures++;
        agent = (agent + 1) % agents.size();
        if (failures % agents.size() == 0) {
            int round = Math.min(failures / agents.size(), 4);
            Duration pause = FIRST_PAUSE.multipliedBy(1L << (round - 1));
            pause(pause.compareTo(LONGEST_PAUSE) > 0 ? LONGEST_PAUSE : pause);
        }
    }

    /** Sleeps for half to all of {@code longest}: many companions may ask one agent. */
    private static void pause(Duration longest) throws InterruptedException {
        long millis = longest.toMillis();
        Thread.sleep(ThreadLocalRandom.current().nextLong(millis / 2, millis + 1));
    }
}
