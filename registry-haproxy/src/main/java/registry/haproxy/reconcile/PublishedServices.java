package registry.haproxy.reconcile;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import java.io.IOException;
import java.util.ArrayList;
import java.util.Collection;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import registry.haproxy.catalog.DesiredState;
import registry.haproxy.config.ConfigSource;
import registry.haproxy.config.ControllerConfig;
import registry.haproxy.config.ControllerConfig.ServiceConfig;
import registry.haproxy.config.LogSanitizer;
import registry.haproxy.config.PublishRule;
import registry.haproxy.reload.ConfigWriter;
import registry.haproxy.render.ConfigFile;
import registry.haproxy.render.ConfigRenderer;

/**
 * One version of the configuration, extended with a backend and a route for each {@code publish} rule and each service
 * that has the rule's tag. The route is derived only from the service name, because ACLs protect service names but not
 * tags or metadata. Thread-safe. Only the methods that change or copy the list wait for a validation.
 */
public final class PublishedServices {
    private static final Logger log = LoggerFactory.getLogger(PublishedServices.class);

    /**
     * The maximum number of services for each publish rule. Each service needs one connection to the agent, and memory
     * in the controller and in HAProxy.
     */
    static final int MAX_SERVICES = 1000;

    static final int MAX_REPORTED_ERRORS = 20;
    private static final Pattern DNS_LABEL = Pattern.compile("[A-Za-z0-9_]([A-Za-z0-9_-]{0,61}[A-Za-z0-9_])?");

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

    /** The work that a list of services has caused, for the {@link PublishLimiter}. */
    enum Change {
        NONE,
        VALIDATION,
        RELOAD
    }

    private final DesiredState desired;
    private final ControllerConfig baseConfig;
    private final ConfigSource source;

    /** The matches to publish, oldest first. If a rule gives two services the same route, the older one keeps it. */
    @GuardedBy("this")
    private final Set<Match> listed = new LinkedHashSet<>();

    /** The {@code haproxy -c} error for each backend that HAProxy rejected. */
    @GuardedBy("this")
    private final Map<Match, String> rejected = new HashMap<>();

    /** The services whose routes HAProxy may be serving: the inherited ones, or the last that passed validation. */
    @GuardedBy("this")
    private List<ServiceConfig> lastValid;

    private volatile ControllerConfig effectiveConfig;

    /** Whether {@link #listed} has every service that matches a rule, not only the ones that HAProxy serves. */
    private volatile boolean hasAllMatches;

    private volatile boolean isListed;

    /**
     * Creates an instance that initially publishes the services that HAProxy runs, so that they are served even if the
     * registry is unavailable.
     */
    PublishedServices(ControllerConfig baseConfig, List<ServiceConfig> running, DesiredState desired) {
        this.baseConfig = baseConfig;
        this.source = ConfigSource.of(baseConfig);
        this.desired = desired;
        for (ServiceConfig service : running) {
            for (PublishRule rule : baseConfig.publish()) {
                if (rule.backend(service.service()).equals(service.key())) {
                    listed.add(new Match(rule.name(), service.service()));
                }
            }
        }
        lastValid = running;
        effectiveConfig = withPublished(baseConfig, listed, rejected);
        isListed = baseConfig.publish().isEmpty();
    }

    /**
     * Queries the catalog once, and returns the configuration with the published services added.
     *
     * @throws IOException if no agent responds
     */
    public static ControllerConfig fetch(ControllerConfig baseConfig) throws IOException, InterruptedException {
        if (baseConfig.publish().isEmpty()) {
            return baseConfig;
        }
        var published = new PublishedServices(
                baseConfig, ConfigWriter.readServices(baseConfig.dataDir()), DesiredState.of(baseConfig));
        published.applyServiceList(ServiceListWatch.listOnce(published, ServiceListWatch.REQUEST_TIMEOUT));
        return published.config();
    }

    /**
     * Returns the instance for a new reading of the file. It retries the services that HAProxy rejected.
     *
     * @param services the tags of all services, or null if no agent has responded
     */
    synchronized PublishedServices edited(ControllerConfig next, @Nullable Map<String, List<String>> services) {
        var edited = new PublishedServices(next, List.of(), desired);
        List<String> rules = ruleNames(next);
        boolean isComplete =
                services != null || (hasAllMatches && ruleNames(baseConfig).containsAll(rules));
        // The matches that HAProxy runs are enough if no other match can have become visible.
        boolean isSufficient =
                rules.equals(ruleNames(baseConfig)) && entryRoutes(next).equals(entryRoutes(baseConfig));
        synchronized (edited) {
            edited.listed.addAll(listed);
            edited.listed.removeIf(match -> !rules.contains(match.rule()));
            edited.listed.addAll(matches(next, services == null ? Map.of() : services));
            edited.lastValid = lastValid;
            edited.serve(edited.validatedConfig());
        }
        edited.hasAllMatches = isComplete;
        edited.isListed |= isComplete || (isListed && isSufficient);
        return edited;
    }

    /** Records that HAProxy runs this configuration, so that its published services count as known. */
    PublishedServices asRunning() {
        isListed = true;
        return this;
    }

    private static List<String> ruleNames(ControllerConfig config) {
        return config.publish().stream().map(PublishRule::name).toList();
    }

    private static List<List<Object>> entryRoutes(ControllerConfig config) {
        return config.services().stream()
                .filter(service -> !service.routes().isEmpty())
                .map(service -> List.of(service.service(), service.routes()))
                .toList();
    }

    /** Returns the configuration with the published services added. */
    ControllerConfig config() {
        return effectiveConfig;
    }

    ConfigSource source() {
        return source;
    }

    /** Returns whether {@link #config} has the services that the rules should publish, as far as that is known. */
    boolean isListed() {
        return isListed;
    }

    /** Returns the names of the services that match a rule and are not listed yet. */
    synchronized Set<String> newServices(Map<String, List<String>> services) {
        Set<Match> matches = matches(baseConfig, services);
        matches.removeAll(listed);
        return matches.stream().map(Match::service).collect(Collectors.toSet());
    }

    /** Returns why HAProxy rejects the rules themselves, or null if it does not, or also rejects the rest. */
    @Nullable
    String ruleError() {
        try {
            String error = ConfigFile.validationError(withExamples(baseConfig));
            return error != null && ConfigFile.validationError(baseConfig) == null ? error : null;
        } catch (IOException e) {
            return null; // The reconciler will hit the same error and report it.
        }
    }

    /** Returns the {@link ConfigRenderer#pathWarnings} of the file, including those of its publish rules. */
    List<String> pathWarnings() {
        return ConfigRenderer.pathWarnings(withExamples(baseConfig)).stream()
                .map(PublishedServices::nameRule)
                .toList();
    }

    /** Adds a service for each rule, so that a validation covers the rule even if no service matches it yet. */
    public static ControllerConfig withExamples(ControllerConfig baseConfig) {
        List<Match> examples = new ArrayList<>();
        for (PublishRule rule : baseConfig.publish()) {
            examples.add(new Match(rule.name(), "check-" + examples.size()));
        }
        return withPublished(baseConfig, examples, Map.of());
    }

    /** Replaces the name of a service of {@link #withExamples} in a message with that of its rule. */
    public static String nameRule(String message) {
        return message.replaceFirst("services\\.\\S+:check-(\\d+)", "publish[$1]");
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
     * configuration, validates the new configuration. To avoid a reload, a response that only removes services is
     * ignored, unless other services could not be published.
     */
    @SuppressWarnings("GuardedBy") // The lambdas run before the lock is released.
    synchronized Change applyServiceList(Map<String, List<String>> services) {
        Set<Match> current = matches(baseConfig, services);
        Change change = Change.NONE;
        // Ignore an update that only removes services, so that a deregistration does not cause a reload. The unused
        // backends are removed with the next update that is applied. Do not ignore the update while some services could
        // not be published, because the removal may make room for them.
        if (!listed.containsAll(current)
                || !effectiveConfig.unpublishedServices().isEmpty()) {
            listed.removeIf(match -> !current.contains(match) && !hasInstances(match));
            listed.addAll(current);
            if (!withPublished(baseConfig, listed, rejected).equals(effectiveConfig)) {
                int rejectedBefore = rejected.size();
                ControllerConfig next = validatedConfig();
                // A service that cannot be published causes no reload, but it does cause validations.
                change = rejected.size() > rejectedBefore || next.services().equals(effectiveConfig.services())
                        ? Change.VALIDATION
                        : Change.RELOAD;
                serve(next);
            }
        }
        hasAllMatches = true;
        isListed = true;
        return change;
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
            lastValid = next.services();
            return false;
        }
        Set<String> inUse = new HashSet<>();
        lastValid.forEach(service -> inUse.addAll(service.entryPoints()));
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
                String error = violation(rule, name, owners, publishedCount).orElse(rejected.get(match));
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

    /** Returns why a rule that has published {@code count} services cannot publish another with this name. */
    private static Optional<String> violation(PublishRule rule, String name, RouteOwners owners, int count) {
        if (!DNS_LABEL.matcher(name).matches()) {
            return Optional.of("name is not a valid DNS label");
        }
        ServiceConfig owner = owners.conflicting(rule, name);
        if (owner != null) {
            return Optional.of(
                    (rule.hasHostPerService() ? "host name" : "path") + " is already used by " + owner.key());
        }
        if (count >= MAX_SERVICES) {
            return Optional.of("the publish rule for the tag %s has reached its limit of %d services"
                    .formatted(rule.tag(), MAX_SERVICES));
        }
        return Optional.empty();
    }
}
