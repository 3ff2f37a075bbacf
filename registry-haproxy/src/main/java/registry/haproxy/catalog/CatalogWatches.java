package registry.haproxy.catalog;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import java.io.IOException;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;
import registry.common.client.RegistryClient;
import registry.common.client.UrlQuery;
import registry.common.task.Clock;
import registry.haproxy.config.ControllerConfig;
import registry.haproxy.config.ControllerConfig.Agents;
import registry.haproxy.config.ControllerConfig.ServiceConfig;

/**
 * Runs the blocking query of each service on its own virtual thread. Responses are applied to {@link DesiredState}, and
 * a callback reports the services that changed. This class is thread-safe.
 */
public final class CatalogWatches implements AutoCloseable {
    private final DesiredState desired;
    private final Clock clock;
    private final Consumer<String> onChange;

    @GuardedBy("this")
    private final Map<Selection, RunningWatch> watches = new HashMap<>();

    @GuardedBy("this")
    private @Nullable Agents agentSettings;

    private volatile List<RegistryClient> clients = List.of();

    /** An agent rejected a query that it accepts without the service's {@code filter}. */
    public static final class InvalidFilterException extends IOException {
        InvalidFilterException(String message) {
            super(message);
        }
    }

    private record RunningWatch(ServiceWatch watch, Thread thread) {
        void stop() {
            thread.interrupt();
            watch.close();
        }
    }

    /**
     * Creates an instance without watches. Call {@link #watch} to start them.
     *
     * @param onChange called on a background thread with the key of each service whose instances have changed
     */
    public CatalogWatches(DesiredState desired, Consumer<String> onChange, Clock clock) {
        this.clock = clock;
        this.desired = desired;
        this.onChange = onChange;
    }

    /**
     * Starts and stops watches so that they match the services in {@code config}. The watch of an unchanged
     * {@link Selection} keeps running, because a new watch might have to read thousands of instances again, which would
     * delay updates. If the settings for connecting to the agents have changed, all watches are restarted.
     */
    public synchronized void watch(ControllerConfig config) {
        if (!config.agents().equals(agentSettings)) {
            close();
            agentSettings = config.agents();
            clients = clients(config);
        }
        Set<Selection> obsolete = new HashSet<>(watches.keySet());
        config.services().stream().map(Selection::of).forEach(obsolete::remove);
        obsolete.forEach(
                selection -> Objects.requireNonNull(watches.remove(selection)).stop());
        desired.retainServices(config.services());
        for (ServiceConfig service : config.services()) {
            var selection = Selection.of(service);
            if (!watches.containsKey(selection)) {
                var watch = new ServiceWatch(clients, service, config.agents().waitTime(), desired, onChange, clock);
                Thread thread =
                        Thread.ofVirtual().name("watch-" + service.key()).start(watch);
                watches.put(selection, new RunningWatch(watch, thread));
            }
        }
    }

    /** Returns the clients for the configured agents, in configuration order. */
    public List<RegistryClient> clients() {
        return clients;
    }

    public static List<RegistryClient> clients(ControllerConfig config) {
        return config.agents().addresses().stream()
                .map(agent -> new RegistryClient(
                        agent, config.agents().token(), config.agents().clientTls()))
                .toList();
    }

    /**
     * Returns the health query for a service. It does not use the {@code passing} parameter, because an instance in
     * maintenance is not passing but must be seen in order to be drained. The controller filters the response itself.
     */
    static String path(ServiceConfig service) {
        var query = new UrlQuery();
        service.selector().tags().forEach(tag -> query.add("tag", tag));
        service.selector().nodeMeta().forEach((key, value) -> query.add("node-meta", key + ":" + value));
        query.addIfNotEmpty(
                "filter", Objects.requireNonNullElse(service.selector().filter(), ""));
        query.addIfNotEmpty("dc", Objects.requireNonNullElse(service.selector().datacenter(), ""));
        if (service.balancing().singleWriter()) {
            query.add("passing-index", "1");
        }
        return UrlQuery.path("/v1/health/service/", service.service()) + query.encoded();
    }

    /**
     * Queries each service once and returns the resulting desired state, for one-shot commands. The agents are tried in
     * order until one responds.
     *
     * @throws IOException if no agent returns a usable response for a service
     */
    public static DesiredState fetch(ControllerConfig config) throws IOException, InterruptedException {
        DesiredState desired = DesiredState.of(config);
        List<RegistryClient> clients = clients(config);
        for (ServiceConfig service : config.services()) {
            try (var watch =
                    new ServiceWatch(clients, service, config.agents().waitTime(), desired, _ -> {}, Clock.SYSTEM)) {
                watch.queryOnce();
            }
        }
        return desired;
    }

    @Override
    public synchronized void close() {
        watches.values().forEach(RunningWatch::stop);
        watches.clear();
        clients.forEach(RegistryClient::close);
    }
}
