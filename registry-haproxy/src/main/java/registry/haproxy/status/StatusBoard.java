package registry.haproxy.status;

import static registry.api.HaproxyReport.ServerState.DOWN;
import static registry.api.HaproxyReport.ServerState.DRAINED;
import static registry.api.HaproxyReport.ServerState.UP;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Instant;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import org.jspecify.annotations.Nullable;
import registry.api.HaproxyReport;
import registry.api.HaproxyReport.Applied;
import registry.api.HaproxyReport.Backend;
import registry.api.HaproxyReport.Route;
import registry.api.HaproxyReport.Server;
import registry.api.json.Json;
import registry.haproxy.catalog.DesiredState.View;
import registry.haproxy.config.AtomicFile;
import registry.haproxy.config.ControllerConfig;
import registry.haproxy.config.ControllerConfig.FrontendConfig;
import registry.haproxy.config.ControllerConfig.ServiceConfig;
import registry.haproxy.config.PublishRule;
import registry.haproxy.runtime.ErrorRateTracker;
import registry.haproxy.runtime.FailureWindow;
import registry.haproxy.runtime.Slot;

/**
 * Builds the controller's {@link HaproxyReport}, and writes it to {@code status.json} in the data directory. The
 * metrics, the {@code status} command and the report in the KV store are derived from it.
 *
 * <p>Only the {@link StatusMonitor} may use this class, except where noted.
 */
public final class StatusBoard {
    private static final String FILE = "status.json";

    private final Path file;

    private @Nullable String problem;
    private @Nullable String problemBackend;
    private @Nullable String lastError;
    private @Nullable Instant lastErrorAt;
    private boolean isServing;
    private boolean areProcessesGone;
    private long errors;
    private Map<String, Instant> expiringCertificates = Map.of();
    private volatile HaproxyReport latest = HaproxyReport.of(_ -> {});
    private volatile Runnable onTransition = () -> {};

    public StatusBoard(Path dataDir) {
        this.file = dataDir.resolve(FILE);
    }

    /** Sets the listener for changes of {@link HaproxyReport#transitionalServices}. May be called from any thread. */
    public void onTransition(Runnable listener) {
        onTransition = listener;
    }

    /** Reads the last report from a data directory. Returns empty if there is none. */
    public static Optional<HaproxyReport> read(Path dataDir) throws IOException {
        Path file = dataDir.resolve(FILE);
        return Files.exists(file)
                ? Optional.of(Json.read(Files.readAllBytes(file), HaproxyReport.class))
                : Optional.empty();
    }

    /**
     * Sets the current problem. Returns true if the message has changed.
     *
     * @param backend see {@link HaproxyReport#problemBackend}
     * @param serving whether HAProxy is still serving requests
     */
    boolean recordProblem(String message, @Nullable String backend, boolean serving) {
        isServing = serving;
        errors++;
        problemBackend = backend;
        boolean isNew = !message.equals(problem);
        if (isNew) {
            problem = message;
            lastError = message;
            lastErrorAt = Instant.now();
        }
        return isNew;
    }

    /** Clears the current problem, and returns whether there was one. */
    boolean clearProblem() {
        boolean hadProblem = problem != null;
        problem = null;
        problemBackend = null;
        isServing = true;
        return hadProblem;
    }

    /** Records the expiration times of the certificates that have expired or will expire soon. */
    void setExpiringCertificates(Map<String, Instant> certificates) {
        expiringCertificates = Map.copyOf(certificates);
    }

    void setProcessesGone(boolean areGone) {
        areProcessesGone = areGone;
    }

    public @Nullable String problem() {
        return problem;
    }

    /** Returns the latest report. May be called from any thread. */
    public HaproxyReport latest() {
        return latest;
    }

    /** Updates the failure windows and the report, and returns whether the report has changed. */
    boolean update(PassResult pass, boolean inSync, ErrorRateTracker errorRates) {
        ControllerConfig config = pass.renderer().config();
        Map<String, ServiceConfig> byKey = new HashMap<>();
        pass.services().forEach(view -> byKey.put(view.service().key(), view.service()));
        List<Backend> backends = new ArrayList<>();
        for (View view : pass.services()) {
            ServiceConfig service = view.service();
            List<Slot> slots = pass.slots(service.key());
            boolean awaitsReload = pass.worker() != null && slots.isEmpty();
            var comparison = ServerComparison.of(view, slots);
            comparison.updateFailureWindow(errorRates);
            Backend backend = describe(
                    comparison,
                    awaitsReload ? List.of() : routes(config, service),
                    awaitsReload,
                    usableBackup(service, byKey, pass),
                    errorRates);
            backends.add(backend.withApplied(pass.applied().getOrDefault(service.key(), Applied.NONE)));
        }
        HaproxyReport previous = latest;
        latest = HaproxyReport.of(r -> {
            r.pid = ProcessHandle.current().pid();
            r.inSync = inSync;
            r.serving = isServing;
            r.processesGone = areProcessesGone;
            r.problem = problem;
            r.problemSince = problem == null ? null : lastErrorAt;
            r.problemBackend = problemBackend;
            r.lastError = lastError;
            r.lastErrorAt = lastErrorAt;
            r.errors = errors;
            r.changes = pass.changes();
            r.desiredVersion = pass.desiredVersion();
            r.loadedVersion = pass.worker() == null ? 0 : pass.worker().version();
            r.reloads = pass.reloads();
            r.lastReloadAt = pass.reloads() == previous.reloads() ? previous.lastReloadAt() : Instant.now();
            r.statsPage = config.haproxy().statsPage();
            r.unpublishedServices = config.unpublishedServices();
            r.expiringCertificates = expiringCertificates;
            r.services = backends;
            r.transitionalServices = pass.transitionalServices();
        });
        if (!latest.transitionalServices().equals(previous.transitionalServices())) {
            onTransition.run();
        }
        return !latest.equals(previous);
    }

    /** Writes the latest report to the data directory. */
    void save() throws IOException {
        AtomicFile.write(file, Json.writePretty(latest));
    }

    /** Returns the routes to a service through the generated frontends. */
    static List<Route> routes(ControllerConfig config, ServiceConfig service) {
        List<Route> routes = new ArrayList<>();
        if (!service.listener().bind().isEmpty()) {
            routes.add(new Route(service.frontendName(), service.listener().bind(), List.of(), List.of()));
        }
        for (FrontendConfig frontend : config.frontends()) {
            for (ControllerConfig.Route route : service.routes()) {
                if (route.frontend().equals(frontend.key())) {
                    routes.add(new Route(frontend.key(), frontend.bind(), route.hosts(), route.paths()));
                }
            }
            if (service.key().equals(frontend.defaultService())) {
                routes.add(new Route(frontend.key(), frontend.bind(), List.of(), List.of()));
            }
        }
        return routes;
    }

    /** Returns the first backup in a service's chain that has a usable server, or null if there is none. */
    private static @Nullable String usableBackup(
            ServiceConfig service, Map<String, ServiceConfig> byKey, PassResult pass) {
        // During an edit, old and new settings can form a cycle or refer to a removed service.
        Set<String> visited = new HashSet<>();
        ServiceConfig link = service;
        while (link != null && visited.add(link.key())) {
            String standby = link.failover().standby();
            if (standby != null && hasUsableServer(pass.slots(standby))) {
                return link.failover().backup();
            }
            link = byKey.get(standby);
        }
        return null;
    }

    private static boolean hasUsableServer(List<Slot> slots) {
        return slots.stream()
                .anyMatch(slot -> slot.isInService() && slot.isUp() && !slot.isDraining() && slot.weight() > 0);
    }

    /**
     * Returns the report for one backend.
     *
     * @param backup the backup that receives the requests if no server is usable, or null
     */
    static Backend describe(
            ServerComparison comparison,
            List<Route> routes,
            boolean awaitsReload,
            @Nullable String backup,
            ErrorRateTracker errorRates) {
        View view = comparison.view();
        ServiceConfig service = view.service();
        FailureWindow requests = errorRates.of(service.key());
        List<String> failingServers = comparison.servers().stream()
                .filter(server -> server.state() == UP)
                .filter(server -> errorRates.isFailing(service.key(), server.name()))
                .map(Server::instance)
                .toList();
        boolean isUsable = comparison.servers().stream().anyMatch(each -> each.state() == UP && each.weight() > 0);
        return Backend.of(b -> {
            b.key = service.key();
            b.service = service.service();
            b.datacenter = service.selector().datacenter();
            b.instances = view.instances().size();
            b.up = comparison.count(UP);
            b.down = comparison.count(DOWN);
            b.drained = comparison.count(DRAINED);
            b.skipped = view.skipped().size();
            b.stale = view.stale();
            b.lastResponseAt = view.lastResponseAt();
            b.error = view.error();
            b.queryFailingSince = view.queryFailingSince();
            b.unresolvedHosts = List.copyOf(view.unresolved());
            b.published = PublishRule.isPublished(service.key());
            b.routed = !routes.isEmpty();
            b.awaitsReload = awaitsReload;
            b.backup = isUsable ? null : backup;
            b.failedPercent = requests.percent();
            b.failureImpact = requests.impact();
            b.failureCause = requests.cause().orElse("");
            b.failingSince = requests.since();
            b.succeeding = requests.isSucceeding();
            b.failingServers = failingServers;
            b.differences = comparison.differences();
            b.servers = comparison.servers();
            b.excluded = view.excluded();
            b.routes = routes;
        });
    }
}
