package registry.haproxy.reconcile;

import java.io.IOException;
import java.lang.module.ModuleDescriptor.Version;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collections;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.function.Function;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import registry.haproxy.catalog.DesiredState;
import registry.haproxy.catalog.DesiredState.View;
import registry.haproxy.config.ConfigSource;
import registry.haproxy.config.ControllerConfig;
import registry.haproxy.config.ControllerConfig.ServiceConfig;
import registry.haproxy.config.Memoized;
import registry.haproxy.config.PublishRule;
import registry.haproxy.reconcile.PublishedServices.Change;
import registry.haproxy.render.ConfigRenderer;
import registry.haproxy.render.Structure;

/**
 * The configuration that was last read from the file, and the <em>accepted</em> one, which is the source of the
 * structure that HAProxy runs. While they differ, the former is an {@link Edit}, and the latter keeps growing,
 * publishing services and loading certificates.
 *
 * <p>Thread-safe. The reconciler's passes never take the lock, which is held during validations.
 */
public final class Configurations {
    private static final Logger log = LoggerFactory.getLogger(Configurations.class);

    private static final Duration LIST_TIMEOUT = Duration.ofSeconds(2);

    /**
     * One reading of the file.
     *
     * @param number the number of earlier readings by this process
     * @param file the last valid configuration
     * @param fingerprint the fingerprint of its source, or null if the file is invalid
     * @param restartKeys the changed settings that take effect only after a restart
     * @param error why the file, one of its new publish rules or a limit beside a backup is invalid, or null
     */
    record Reading(
            long number,
            PublishedServices file,
            @Nullable String fingerprint,
            List<String> restartKeys,
            @Nullable String error) {}

    /**
     * The configurations of one pass, of which at least one is not null.
     *
     * @param edit the configuration of the file, or null if it is the accepted one
     * @param isListed whether the services of the file's publish rules are known
     */
    record Renderers(
            @Nullable ConfigRenderer accepted, @Nullable ConfigRenderer edit, boolean isListed) {
        ConfigRenderer current() {
            return accepted != null ? accepted : Objects.requireNonNull(edit);
        }
    }

    /** The inputs of a renderer. With each reading, it reads the other files of HAProxy again. */
    private record RendererKey(ControllerConfig config, Version haproxy, long reading) {
        ConfigRenderer create() {
            return new ConfigRenderer(config, haproxy);
        }
    }

    private final Memoized<RendererKey, ConfigRenderer> acceptedRenderer = new Memoized<>(RendererKey::create);
    private final Memoized<RendererKey, ConfigRenderer> editRenderer = new Memoized<>(RendererKey::create);
    private final DesiredState desired;
    private final Runnable onChange;
    private volatile Reading reading;
    private volatile @Nullable PublishedServices accepted;

    /** The file whose warnings have been logged. Only the reconciler uses this field. */
    private @Nullable PublishedServices warnedFile;

    /**
     * Creates the configurations of a starting process. Blocks like {@link #update}.
     *
     * @param running the structure that HAProxy last ran, or null if it is not known
     * @param onChange called after each reading and each list of services
     */
    public Configurations(
            ControllerConfig config, @Nullable Structure running, DesiredState desired, Runnable onChange) {
        this.desired = desired;
        this.onChange = onChange;
        accepted = running == null ? null : restore(running, config);
        PublishedServices previous = Objects.requireNonNullElseGet(
                accepted,
                () -> new PublishedServices(config, running == null ? List.of() : running.services(), desired));
        reading = read(0, config, previous.edited(config, listServices(config, previous)), List.of());
    }

    private @Nullable PublishedServices restore(Structure running, ControllerConfig file) {
        ConfigSource source = running.source();
        return source == null
                ? null
                : new PublishedServices(source.completedBy(file), running.services(), desired).asRunning();
    }

    /**
     * Takes a new reading of the file. If it has publish rules, this first lists the services, which blocks for up to
     * two seconds for each agent that does not respond.
     */
    public void update(ControllerConfig config, List<String> restartKeys) {
        Map<String, List<String>> services = listServices(config, all().getFirst());
        synchronized (this) {
            reading = read(reading.number() + 1, config, all().getFirst().edited(config, services), restartKeys);
        }
        onChange.run();
    }

    /** Records that the file was invalid when it was read again. */
    public synchronized void recordInvalid(String error) {
        reading = new Reading(reading.number() + 1, reading.file(), null, List.of(), error);
        onChange.run();
    }

    private @Nullable Map<String, List<String>> listServices(ControllerConfig config, PublishedServices previous) {
        if (config.publish().isEmpty()) {
            return null;
        }
        try {
            List<ServiceConfig> known = previous.config().services();
            return ServiceListWatch.listOnce(new PublishedServices(config, known, desired), LIST_TIMEOUT);
        } catch (IOException e) {
            return null;
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            return null;
        }
    }

    private Reading read(long number, ControllerConfig config, PublishedServices file, List<String> restartKeys) {
        PublishedServices before = accepted;
        boolean hasNewRule = before != null && !before.source().publish().containsAll(config.publish());
        String ruleError = hasNewRule ? file.ruleError() : null;
        String error =
                ruleError != null ? ruleError : ConfigRenderer.backupLimitError(PublishedServices.withExamples(config));
        return new Reading(number, file, file.source().fingerprint(), restartKeys, error);
    }

    /**
     * Makes the source of the running structure the accepted configuration, and returns the configurations for a pass.
     * Only the reconciler calls this method.
     *
     * @param isTakeover whether HAProxy has a configuration that the controller did not generate
     */
    Renderers follow(Reading last, @Nullable Structure running, boolean isTakeover, Version haproxy) {
        logWarningsOnce(last.file());
        PublishedServices before = accepted;
        if (running == null) {
            accepted = isTakeover ? null : before;
        } else if (last.file().source().equals(running.source())) {
            accepted = last.file().asRunning();
        } else if (before == null || !before.source().equals(running.source())) {
            accepted = restore(running, last.file().config());
        }
        // This is read first, because the configuration is updated before it counts as listed.
        boolean isListed = last.file().isListed();
        PublishedServices current = accepted;
        ControllerConfig config = current == null ? null : current.config();
        List<ServiceConfig> services = config == null ? List.of() : config.services();
        Set<String> joining = services.stream()
                .map(ServiceConfig::key)
                .filter(key -> PublishRule.isPublished(key) && (running == null || running.service(key) == null))
                .collect(Collectors.toSet());
        Function<ControllerConfig, RendererKey> key =
                each -> new RendererKey(withoutUnanswered(each, joining), haproxy, last.number());
        return new Renderers(
                config == null ? null : acceptedRenderer.apply(key.apply(config)),
                last.file().equals(current)
                        ? null
                        : editRenderer.apply(key.apply(last.file().config())),
                isListed);
    }

    private void logWarningsOnce(PublishedServices file) {
        if (!file.equals(warnedFile)) {
            warnedFile = file;
            file.pathWarnings().forEach(warning -> log.warn("{}", warning));
        }
    }

    /**
     * Removes each newly published service whose queries are still pending, together with its backup datacenter, so
     * that it neither takes requests that it cannot serve nor delays anything else.
     */
    private ControllerConfig withoutUnanswered(ControllerConfig config, Set<String> joining) {
        List<ServiceConfig> added = config.services().stream()
                .filter(each -> joining.contains(each.key()))
                .toList();
        List<ServiceConfig> services = new ArrayList<>(config.services());
        List<String> unpublished = new ArrayList<>(config.unpublishedServices());
        Set<String> pending = new HashSet<>();
        for (View view : Edit.unanswered(desired.views(added), View::isKnown)) {
            pending.add(view.service().key());
            if (view.error() != null && unpublished.size() < PublishedServices.MAX_REPORTED_ERRORS) {
                unpublished.add(view.service().service() + ": its query has not succeeded yet");
            }
        }
        Set<String> omitted = added.stream()
                .map(each -> Arrays.asList(each.key(), each.failover().standby()))
                .filter(keys -> !Collections.disjoint(pending, keys))
                .flatMap(keys -> keys.stream().filter(joining::contains))
                .collect(Collectors.toSet());
        return services.removeIf(each -> omitted.contains(each.key())) ? config.with(services, unpublished) : config;
    }

    Reading reading() {
        return reading;
    }

    /** Returns the services of the accepted configuration, or those of the file if there is none. */
    public List<ServiceConfig> services() {
        return all().getFirst().config().services();
    }

    /** Returns both configurations, the accepted one first, or only one if they are the same. */
    List<PublishedServices> all() {
        PublishedServices first = accepted;
        PublishedServices file = reading.file();
        return first == null || first.equals(file) ? List.of(file) : List.of(first, file);
    }

    /** Applies a list of services to both configurations. The work for an edit is not limited, as it loads nothing. */
    synchronized Change applyServiceList(Map<String, List<String>> services) {
        List<Change> changes =
                all().stream().map(each -> each.applyServiceList(services)).toList();
        onChange.run();
        return changes.getFirst();
    }
}
