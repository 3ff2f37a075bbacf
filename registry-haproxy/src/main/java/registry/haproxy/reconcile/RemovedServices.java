package registry.haproxy.reconcile;

import com.fasterxml.jackson.databind.node.ArrayNode;
import com.google.errorprone.annotations.concurrent.GuardedBy;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.function.Consumer;
import java.util.function.Predicate;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import registry.common.os.DurableFiles;
import registry.haproxy.catalog.DesiredState;
import registry.haproxy.config.BackendSection;
import registry.haproxy.config.ConfigTemplate;
import registry.haproxy.config.ControllerConfig;
import registry.haproxy.config.ControllerConfig.CheckType;
import registry.haproxy.config.ControllerConfig.Mode;
import registry.haproxy.config.ControllerConfig.ServiceConfig;
import registry.haproxy.config.StoredServices;
import registry.haproxy.runtime.MasterCli;

/**
 * Keeps the backend of a removed or renamed service until it has drained. The backend is still
 * needed after the reload for two reasons. Old workers still have connections to the service's
 * instances. In addition, if an idle client of an old worker sends another request, the old worker
 * forwards it to this backend in the current worker.
 *
 * <ol>
 *   <li>A service that disappears from the configuration is added back without its frontend and
 *       routes, and is marked as {@link ServiceConfig#removed}. Its instances are still updated
 *       from the registry. If another HTTP service has taken over all of its routes and addresses,
 *       that service receives the requests whenever the removed service has no usable instance.
 *   <li>{@link OldWorkers} closes the removed service's connections when its {@code drain} time has
 *       passed.
 *   <li>The removed service is then dropped as soon as no old worker can have an idle client left.
 * </ol>
 *
 * <p>A service is dropped immediately if it has no known instances and no service has taken over.
 *
 * <p>The list of services is stored in the data directory, so that a removal is also detected
 * across a restart. This class is thread-safe.
 */
public final class RemovedServices implements Runnable {
    private static final Logger LOG = LoggerFactory.getLogger(RemovedServices.class);
    private static final Duration EXPIRY_INTERVAL = Duration.ofSeconds(1);

    /**
     * The directives that are copied to the backend of a removed service. They control load
     * balancing, session persistence and server timeouts.
     */
    private static final List<String> KEPT_DIRECTIVES =
            List.of(
                    "balance",
                    "hash-type",
                    "cookie",
                    "dynamic-cookie-key",
                    "timeout server",
                    "timeout tunnel");

    private final Path file;
    private final ConfigFile configFile;
    private final DesiredState desired;
    private final @Nullable MasterCli master;
    private final Consumer<ControllerConfig> onChange;

    /**
     * The {@link System#nanoTime} at which haproxy.cfg first marked each service as removed, by
     * key.
     */
    @GuardedBy("this")
    private final Map<String, Long> drainingSince = new HashMap<>();

    @GuardedBy("this")
    private ControllerConfig configured;

    @GuardedBy("this")
    private List<ServiceConfig> served = List.of();

    /**
     * Creates an instance and loads the list of services that the previous run stored in the data
     * directory.
     *
     * @param master the master CLI, or null if HAProxy has no master socket
     * @param onChange receives each new configuration, extended with the removed services that are
     *     still draining
     */
    public RemovedServices(
            ControllerConfig config,
            DesiredState desired,
            @Nullable MasterCli master,
            Consumer<ControllerConfig> onChange) {
        this.file = config.dataDir().resolve("services.json");
        this.configFile = new ConfigFile(config.haproxy());
        this.configured = config;
        this.desired = desired;
        this.master = master;
        this.onChange = onChange;
        try {
            served = StoredServices.read(file);
        } catch (IOException e) {
            LOG.warn(
                    "failed to read the list of services saved by the previous run: "
                            + "path={} error=\"{}\"",
                    file,
                    DurableFiles.explain(e));
        }
    }

    /**
     * Adds the backends of removed services to a new configuration, and passes the result to {@code
     * onChange}. If any backend is added, this method blocks while {@code haproxy -c} validates the
     * result. If the thread is interrupted during that validation, {@code onChange} is not called.
     */
    @SuppressWarnings("GuardedBy") // The lambdas run before the lock is released.
    public synchronized void updateConfig(ControllerConfig next) {
        configured = next;
        Set<String> keys = keys(next.services());
        List<ServiceConfig> removed =
                served.stream()
                        .filter(service -> !keys.contains(service.key()))
                        .filter(service ->
                                !desired.lastKnownInstances(service.key()).isEmpty()
                                        || successor(service).isPresent())
                        .toList();
        try {
            serve(removed.isEmpty() ? removed : drainingBackends(removed));
        } catch (IOException e) {
            if (Thread.currentThread().isInterrupted()) {
                // The process is stopping. Keep the stored services, so that the next run
                // continues to drain them.
                return;
            }
            LOG.warn(
                    "failed to keep the backends of removed services in the HAProxy "
                            + "configuration; these backends will not be drained: error=\"{}\"",
                    DurableFiles.explain(e));
            serve(List.of());
        }
    }

    @GuardedBy("this")
    private List<ServiceConfig> drainingBackends(List<ServiceConfig> removed) throws IOException {
        Map<String, String> sections = ConfigTemplate.settings(configFile.text());
        // Skip backends that the new configuration still defines. The user may have kept the
        // section in the template and given it static servers.
        Set<String> definedBackends =
                ConfigTemplate.settings(new ConfigRenderer(configured).text()).keySet();
        List<ServiceConfig> backends = new ArrayList<>();
        for (ServiceConfig service : removed) {
            String section = sections.get(service.key());
            if (section != null && !definedBackends.contains(service.key())) {
                ServiceConfig backend =
                        service.removed()
                                ? service
                                : asRemoved(service, BackendSection.of(section));
                String standby = successor(service).orElse(null);
                backends.add(
                        StoredServices.edit(
                                backend,
                                json -> json.put("backup", standby).put("standby", standby)));
            }
        }
        // The backend of a removed service may be invalid, for example because it refers to a
        // deleted file. Give up draining in that case, so that HAProxy can still load the new
        // configuration.
        String error = backends.isEmpty() ? null : ConfigFile.validationError(extended(backends));
        if (error != null && ConfigFile.validationError(configured) == null) {
            throw new IOException(error);
        }
        return backends;
    }

    /**
     * Returns the key of the HTTP service that has taken over all bind addresses and routes of a
     * removed HTTP service, or empty if there is none.
     */
    @GuardedBy("this")
    private Optional<String> successor(ServiceConfig removed) {
        Set<String> entryPoints = entryPoints(removed);
        Predicate<ServiceConfig> isSuccessor =
                removed.removed()
                        ? service -> service.key().equals(removed.standby())
                        : service ->
                                !entryPoints.isEmpty()
                                        && entryPoints(service).containsAll(entryPoints);
        return configured.services().stream()
                .filter(service -> removed.mode() == Mode.HTTP && service.mode() == Mode.HTTP)
                .filter(isSuccessor)
                .map(ServiceConfig::key)
                .findFirst();
    }

    /** Returns the addresses and routes through which clients reach a service. */
    private static Set<String> entryPoints(ServiceConfig service) {
        Set<String> entryPoints = new HashSet<>(service.bind());
        service.routes()
                .forEach(route ->
                        route.keys().forEach(key -> entryPoints.add(route.frontend() + " " + key)));
        return entryPoints;
    }

    /**
     * Returns a copy of the service, marked as removed and without a frontend or routes. The copy
     * also omits the request rules of the backend section. Requests reach this backend only through
     * an old worker, which has already applied those rules.
     */
    private static ServiceConfig asRemoved(ServiceConfig service, BackendSection section) {
        return StoredServices.edit(
                service,
                json -> {
                    json.remove(List.of("bind", "tls", "route", "frontend"));
                    json.put("removed", true).put("mode", section.isHttp() ? "http" : "tcp");
                    if (service.check().type() == CheckType.HTTP) {
                        // The existing HTTP check directives are copied below. Change the check
                        // type to TCP so that these directives are not generated a second time.
                        json.withObject("/check").put("type", "tcp");
                    }
                    ArrayNode lines = json.putArray("backend");
                    KEPT_DIRECTIVES.forEach(words -> section.last(words).ifPresent(lines::add));
                    section.lines("default-server").forEach(lines::add);
                    section.checkLines().forEach(lines::add);
                });
    }

    /** Drops drained services until the thread is interrupted. */
    @Override
    public void run() {
        try {
            while (true) {
                awaitRemovedService();
                Thread.sleep(EXPIRY_INTERVAL);
                try {
                    dropDrained();
                } catch (IOException e) {
                    LOG.debug(
                            "failed to check whether the backends of removed services have drained:"
                                    + " error=\"{}\"",
                            e.toString());
                }
            }
        } catch (InterruptedException e) {
            // The process is stopping.
        }
    }

    /** Blocks until there is a removed service. */
    private synchronized void awaitRemovedService() throws InterruptedException {
        while (served.stream().noneMatch(ServiceConfig::removed)) {
            wait();
        }
    }

    private synchronized void dropDrained() throws IOException {
        List<ServiceConfig> removed = served.stream().filter(ServiceConfig::removed).toList();
        if (removed.isEmpty()) {
            return;
        }
        String text = configFile.text();
        long now = System.nanoTime();
        List<ServiceConfig> draining = new ArrayList<>();
        for (ServiceConfig service : removed) {
            // Start the drain period only after haproxy.cfg marks the backend as removed. This can
            // be delayed, because the file is not updated while the new configuration is invalid.
            if (text.contains(ConfigRenderer.removedComment(service))) {
                drainingSince.putIfAbsent(service.key(), now);
            }
            Duration age = Duration.ofNanos(now - drainingSince.getOrDefault(service.key(), now));
            Duration overdue = age.minus(service.drain()).minus(EXPIRY_INTERVAL);
            if (!overdue.isPositive() || mayHaveIdleClients(overdue)) {
                draining.add(service);
            } else {
                LOG.info(
                        "finished draining the backend of a removed service: service={}",
                        service.key());
            }
        }
        if (draining.size() < removed.size()) {
            serve(draining);
        }
    }

    @GuardedBy("this")
    private boolean mayHaveIdleClients(Duration sinceDrained) throws IOException {
        return sinceDrained.compareTo(configured.haproxy().timeout().client()) < 0
                && (master == null || !master.processes().old().isEmpty());
    }

    @GuardedBy("this")
    private void serve(List<ServiceConfig> removed) {
        ControllerConfig config = extended(removed);
        served = config.services();
        notifyAll();
        drainingSince.keySet().retainAll(keys(removed));
        onChange.accept(config);
        try {
            StoredServices.write(file, served);
        } catch (IOException e) {
            LOG.warn(
                    "failed to save the list of services to data_dir: error=\"{}\"",
                    DurableFiles.explain(e));
        }
    }

    @GuardedBy("this")
    private ControllerConfig extended(List<ServiceConfig> removed) {
        List<ServiceConfig> services =
                Stream.concat(configured.services().stream(), removed.stream()).toList();
        return configured.with(configured.dataDir(), services, configured.unpublishedServices());
    }

    private static Set<String> keys(List<ServiceConfig> services) {
        return services.stream().map(ServiceConfig::key).collect(Collectors.toSet());
    }
}
