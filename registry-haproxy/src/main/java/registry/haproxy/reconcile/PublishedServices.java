package registry.haproxy.reconcile;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.node.ObjectNode;
import com.fasterxml.jackson.databind.node.TextNode;
import com.google.errorprone.annotations.concurrent.GuardedBy;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Set;
import java.util.function.Consumer;
import java.util.function.Supplier;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import registry.api.json.Json;
import registry.common.client.RegistryClient;
import registry.common.client.UrlQuery;
import registry.haproxy.catalog.CatalogWatches;
import registry.haproxy.catalog.DesiredState;
import registry.haproxy.config.ConfigReader;
import registry.haproxy.config.ControllerConfig;
import registry.haproxy.config.ControllerConfig.Route;
import registry.haproxy.config.ControllerConfig.ServiceConfig;
import registry.haproxy.config.LogSanitizer;

/**
 * Adds the services that publish themselves to the input, by its rules. Of what is registered only
 * the service's name says where it is found, since access control protects names.
 */
public final class PublishedServices implements Runnable {
    private static final Logger LOG = LoggerFactory.getLogger(PublishedServices.class);

    /** Each takes memory, here and in HAProxy, and one of the agent's connections. */
    private static final int MOST = 1000;

    private static final int MOST_TOLD = 20;
    private static final Pattern LABEL =
            Pattern.compile("[A-Za-z0-9_]([A-Za-z0-9_-]{0,61}[A-Za-z0-9_])?");
    private static final Duration PATIENCE = Duration.ofSeconds(10);
    private static final long PAUSE = Duration.ofMillis(500).toNanos();

    /**
     * New services are a reload, and the worker of HAProxy before it lives as long as its
     * connections: 20 may follow each other, and one more each minute.
     */
    private static final long EACH = Duration.ofMinutes(1).toNanos();

    private final DesiredState desired;
    private final Supplier<List<RegistryClient>> agents;
    private final Consumer<ControllerConfig> changed;

    /** Tags by name. Of two services that want one host the first gets it. */
    @GuardedBy("this")
    private final Map<String, Set<String>> listed = new LinkedHashMap<>();

    /** What HAProxy has against services, by their names. */
    @GuardedBy("this")
    private final Map<String, String> refused = new HashMap<>();

    private volatile ControllerConfig input;

    @GuardedBy("this")
    private ControllerConfig served;

    private int agent;
    private long index;
    private boolean failing;
    private long paidUntil = System.nanoTime();

    /**
     * Begins with those whose instances are stored: there may be no registry now.
     *
     * @param agents asked in turn when one fails
     * @param changed gets the input with the services that publish themselves
     */
    public PublishedServices(
            ControllerConfig input,
            DesiredState desired,
            Supplier<List<RegistryClient>> agents,
            Consumer<ControllerConfig> changed) {
        this.input = input;
        this.desired = desired;
        this.agents = agents;
        this.changed = changed;
        for (String key : desired.keys()) {
            String name = key.substring(key.indexOf(':') + 1);
            for (ObjectNode rule : input.publish()) {
                ServiceConfig service = services(rule, name, Set.of()).getFirst();
                if (service.key().equals(key) && desired.isKnown(service)) {
                    listed.put(name, Set.of(text(rule, "tag")));
                }
            }
        }
        served = complete(input, listed, refused);
    }

    /**
     * The input with the services that publish themselves now.
     *
     * @throws IOException when no agent answers
     */
    public static ControllerConfig ask(ControllerConfig input)
            throws IOException, InterruptedException {
        List<RegistryClient> agents = CatalogWatches.clients(input);
        var published = new PublishedServices(input, DesiredState.of(input), () -> agents, _ -> {});
        for (int tries = 0; tries < agents.size(); tries++) {
            if (published.poll()) {
                return published.served();
            }
        }
        throw new IOException("no agent lists the services");
    }

    /** Continues with another input, or with one that was read again. */
    public synchronized void replace(ControllerConfig next) {
        input = next;
        refused.clear();
        serve(accepted());
    }

    /** Follows the registry until the thread is interrupted. */
    @Override
    public void run() {
        try {
            while (true) {
                failing = !poll();
                long wait = paidUntil - System.nanoTime() - 20 * EACH;
                Thread.sleep(Duration.ofNanos(Math.max(PAUSE, wait)));
            }
        } catch (InterruptedException e) {
            // The companion ends.
        }
    }

    /** Returns whether the agent has answered; else another one is asked the next time. */
    private boolean poll() throws InterruptedException {
        if (input.publish().isEmpty()) {
            return true;
        }
        List<RegistryClient> all = agents.get();
        try {
            String question = "/v1/catalog/services?wait=5s&index=" + index;
            RegistryClient.Answer answer = all.get(agent % all.size()).get(question, PATIENCE);
            if (!answer.isOk()) {
                throw new IOException("status " + answer.status() + ": " + answer.text());
            }
            index = answer.index().orElse(0);
            take(oldestFirst(all.get(agent % all.size()), Json.tree(answer.body())));
            return true;
        } catch (IOException | UncheckedIOException e) {
            if (!failing) {
                LOG.warn(
                        "no list of services: {}", LogSanitizer.of(String.valueOf(e.getMessage())));
            }
            index = 0;
            agent++;
            return false;
        }
    }

    /** Nobody pushes others off their places by new services. */
    private JsonNode oldestFirst(RegistryClient client, JsonNode services)
            throws IOException, InterruptedException {
        if (services.size() <= MOST) {
            return services;
        }
        Map<String, Long> since = new HashMap<>();
        for (Map.Entry<String, JsonNode> service : services.properties()) {
            String name = service.getKey();
            if (isPublished(tags(service.getValue())) && !isListed(name)) {
                String path = UrlQuery.path("/v1/catalog/service/", name);
                Json.tree(client.get(path, PATIENCE).body())
                        .forEach(instance ->
                                since.merge(
                                        name, instance.path("CreateIndex").asLong(), Math::min));
            }
        }
        ObjectNode sorted = Json.mapper().createObjectNode();
        services.properties().stream()
                .sorted(Comparator.comparing(one -> since.getOrDefault(one.getKey(), 0L)))
                .forEach(one -> sorted.set(one.getKey(), one.getValue()));
        return sorted;
    }

    private synchronized ControllerConfig served() {
        return served;
    }

    private synchronized boolean isListed(String name) {
        return listed.containsKey(name);
    }

    private boolean isPublished(Set<String> tags) {
        return input.publish().stream().anyMatch(rule -> tags.contains(text(rule, "tag")));
    }

    private static Set<String> tags(JsonNode list) {
        return list.valueStream().map(JsonNode::asText).collect(Collectors.toSet());
    }

    /**
     * @param services as in an answer of {@code /v1/catalog/services}
     */
    @SuppressWarnings("GuardedBy") // The lambdas run before the lock is released.
    synchronized void take(JsonNode services) {
        Map<String, Set<String>> now = new LinkedHashMap<>();
        for (Map.Entry<String, JsonNode> service : services.properties()) {
            Set<String> tags = tags(service.getValue());
            if (isPublished(tags)) {
                now.put(service.getKey(), tags);
            }
        }
        // One that is gone keeps its backend until there is another reason for a reload.
        if (listed.entrySet().containsAll(now.entrySet())
                && served.unpublishedServices().isEmpty()) {
            return;
        }
        listed.keySet().removeIf(name -> !now.containsKey(name) && !hasInstances(name));
        listed.putAll(now);
        if (!complete(input, listed, refused).equals(served)) {
            paidUntil = Math.max(paidUntil, System.nanoTime()) + EACH;
            serve(accepted());
        }
    }

    /** One that HAProxy refuses must not keep the others out. */
    @GuardedBy("this")
    private ControllerConfig accepted() {
        ControllerConfig next = complete(input, listed, refused);
        while (!next.services().equals(input.services()) && noteRefusals(next)) {
            next = complete(input, listed, refused);
        }
        return next;
    }

    /** Whether it has some, maybe only since the registry has lost many services. */
    @GuardedBy("this")
    private boolean hasInstances(String name) {
        return served.services().stream()
                .filter(service -> service.key().endsWith(":" + name))
                .anyMatch(service -> !desired.members(service).orElse(List.of()).isEmpty());
    }

    /** Has HAProxy judge services; returns whether it refuses some more. */
    @GuardedBy("this")
    private boolean noteRefusals(ControllerConfig next) {
        int before = refused.size();
        String why;
        try {
            why = String.valueOf(ConfigFile.refusal(next));
        } catch (IOException e) {
            return false; // The engine meets the same, and tells.
        }
        for (ServiceConfig service : next.services()) {
            String key = service.key();
            if (key.contains(":") && why.matches("(?s)(.*[^\\w:.-])?" + key + "([^\\w:.-].*)?")) {
                refused.put(service.service(), why);
            }
        }
        return refused.size() > before;
    }

    @GuardedBy("this")
    @SuppressWarnings("GuardedBy") // The lambdas run before the lock is released.
    private void serve(ControllerConfig next) {
        next.unpublishedServices().stream()
                .filter(one -> !served.unpublishedServices().contains(one))
                .forEach(one -> LOG.warn("not published: {}", one));
        served = next;
        changed.accept(next);
    }

    /**
     * Adds the services that publish themselves.
     *
     * @param listed tags by name
     * @param refused what HAProxy has against services, by their names
     */
    public static ControllerConfig complete(
            ControllerConfig input, Map<String, Set<String>> listed, Map<String, String> refused) {
        List<ServiceConfig> services = new ArrayList<>(input.services());
        Set<String> keys = services.stream().map(ServiceConfig::key).collect(Collectors.toSet());
        Map<String, String> owners = new HashMap<>();
        input.services().forEach(service -> own(owners, service));
        List<String> unpublishedServices = new ArrayList<>();
        for (ObjectNode rule : input.publish()) {
            int before = services.size();
            listed.forEach((name, tags) -> {
                String key = text(rule, "frontend") + ":" + name;
                if (!tags.contains(text(rule, "tag")) || owners.containsValue(key)) {
                    return;
                }
                String owner = owners.get(text(rule, "frontend") + " " + host(rule, name));
                String why = refused.get(name);
                if (!LABEL.matcher(name).matches()) {
                    why = "a host can't have this name";
                } else if (owner != null) {
                    why = "its host is that of " + owner;
                } else if (services.size() - before >= MOST) {
                    why = "more than " + MOST + " services have the tag " + text(rule, "tag");
                }
                if (why == null) {
                    List<ServiceConfig> published = services(rule, name, keys);
                    own(owners, published.getFirst());
                    services.addAll(published);
                } else if (unpublishedServices.size() < MOST_TOLD) {
                    unpublishedServices.add(LogSanitizer.of(name) + ": " + why);
                }
            });
        }
        return input.with(input.dataDir(), services, unpublishedServices);
    }

    private static void own(Map<String, String> owners, ServiceConfig service) {
        for (Route route : service.routes()) {
            for (String host : route.hosts()) {
                owners.put(route.frontend() + " " + host.toLowerCase(Locale.ROOT), service.key());
            }
        }
    }

    private static String text(ObjectNode rule, String key) {
        return rule.path(key).asText();
    }

    private static String host(ObjectNode rule, String name) {
        return text(rule, "host").replace("{name}", name).toLowerCase(Locale.ROOT);
    }

    /** The service called {@code name}, and what stands by for it. Only their keys have a colon. */
    private static List<ServiceConfig> services(ObjectNode rule, String name, Set<String> keys) {
        String frontend = text(rule, "frontend");
        String host = host(rule, name);
        ObjectNode service = rule.deepCopy().put("key", frontend + ":" + name).put("service", name);
        service.putObject("route").put("frontend", frontend).put("hosts", host).put("paths", "/");
        service.withObject("/check").putIfAbsent("host", TextNode.valueOf(host));
        JsonNode tags = rule.path("tags");
        service.putArray("tags")
                .add(text(rule, "tag"))
                .addAll(tags.isTextual() ? List.of(tags) : tags.valueStream().toList());
        // The registry takes "Shop" for "shop", which access control does not.
        String exactly = "Service.Service == `" + name + "`";
        String own = rule.has("filter") ? "(" + text(rule, "filter") + ") and " : "";
        service.put("filter", own + exactly);
        return ConfigReader.services(service.without(List.of("tag", "host", "frontend")), keys);
    }
}
