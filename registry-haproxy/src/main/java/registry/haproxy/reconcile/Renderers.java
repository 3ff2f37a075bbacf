package registry.haproxy.reconcile;

import java.lang.module.ModuleDescriptor.Version;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Objects;
import java.util.Set;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import registry.haproxy.catalog.DesiredState;
import registry.haproxy.catalog.DesiredState.View;
import registry.haproxy.config.ControllerConfig;
import registry.haproxy.config.ControllerConfig.ServiceConfig;
import registry.haproxy.config.PublishRule;
import registry.haproxy.reconcile.Configurations.Reading;
import registry.haproxy.render.ConfigRenderer;
import registry.haproxy.render.Structure;

/**
 * The renderers of the {@link Configurations}. A newly published service is left out until its query has been answered,
 * so that it neither takes requests that it cannot serve nor delays anything else. Not thread-safe.
 */
final class Renderers {
    static final Duration FIRST_RESPONSE_TIMEOUT = Duration.ofSeconds(3);

    /** The configurations of one pass, of which at least one is not null. */
    record Choice(
            @Nullable ConfigRenderer accepted, @Nullable Candidate candidate) {
        /** Returns the accepted configuration, or the candidate if there is none. */
        ConfigRenderer current() {
            return accepted != null
                    ? accepted
                    : Objects.requireNonNull(candidate).renderer();
        }
    }

    private final DesiredState desired;
    private List<ConfigRenderer> cached = List.of();
    private long readAt;

    Renderers(DesiredState desired) {
        this.desired = desired;
    }

    /** Records a new reading of the file, after which the other files of HAProxy are read again too. */
    void onReading(long now) {
        cached = List.of();
        readAt = now;
    }

    Choice choose(
            Reading reading,
            @Nullable PublishedServices accepted,
            @Nullable Structure running,
            Version haproxy,
            long now) {
        // This is read first, because the configuration is updated before it counts as listed.
        boolean isListed = reading.file().isListed();
        ControllerConfig current = accepted == null ? null : accepted.config();
        Set<String> joining = current == null
                ? Set.of()
                : current.services().stream()
                        .map(ServiceConfig::key)
                        .filter(key ->
                                PublishRule.isPublished(key) && (running == null || running.service(key) == null))
                        .collect(Collectors.toSet());
        ConfigRenderer first = current == null ? null : renderer(withoutUnanswered(current, joining), haproxy);
        ConfigRenderer second = reading.file().equals(accepted)
                ? null
                : renderer(withoutUnanswered(reading.file().config(), joining), haproxy);
        cached = Stream.concat(Stream.ofNullable(first), Stream.ofNullable(second))
                .toList();
        boolean hasWaited = now - readAt >= FIRST_RESPONSE_TIMEOUT.toNanos();
        return new Choice(
                first, second == null ? null : new Candidate(second, isListed, reading.ruleError(), hasWaited));
    }

    private ConfigRenderer renderer(ControllerConfig config, Version haproxy) {
        return cached.stream()
                .filter(each ->
                        each.haproxyVersion().equals(haproxy) && each.config().equals(config))
                .findFirst()
                .orElseGet(() -> new ConfigRenderer(config, haproxy));
    }

    /** Removes each joining service whose queries are still pending, together with its backup datacenter. */
    private ControllerConfig withoutUnanswered(ControllerConfig config, Set<String> joining) {
        List<ServiceConfig> services = config.services().stream()
                .filter(service -> joining.contains(service.key()))
                .toList();
        Set<String> omitted = new HashSet<>();
        List<String> unpublished = new ArrayList<>(config.unpublishedServices());
        for (View view : Candidate.unanswered(desired.views(services), View::isKnown)) {
            String key = view.service().key();
            for (ServiceConfig service : services) {
                String standby = service.failover().standby();
                if (service.key().equals(key) || key.equals(standby)) {
                    omitted.add(service.key());
                    if (standby != null && joining.contains(standby)) {
                        omitted.add(standby);
                    }
                }
            }
            if (view.error() != null && unpublished.size() < PublishedServices.MAX_REPORTED_ERRORS) {
                unpublished.add(view.service().service() + ": its query has not succeeded yet");
            }
        }
        return omitted.isEmpty()
                ? config
                : config.with(
                        config.services().stream()
                                .filter(service -> !omitted.contains(service.key()))
                                .toList(),
                        unpublished);
    }
}
