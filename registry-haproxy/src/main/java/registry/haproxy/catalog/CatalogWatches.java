package registry.haproxy.catalog;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import java.io.IOException;
import java.util.Arrays;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.function.Consumer;
import registry.common.client.RegistryClient;
import registry.common.client.UrlQuery;
import registry.haproxy.config.ControllerConfig;
import registry.haproxy.config.ControllerConfig.ServiceConfig;

/**
 * One blocking query per service, each on a virtual thread; its answers go to {@link DesiredState},
 * and the engine is woken.
 */
public final class CatalogWatches implements AutoCloseable {
    private final DesiredState desired;
    private final Consumer<String> changed;

    @GuardedBy("this")
    private final Map<ServiceConfig, Running> watches = new HashMap<>();

    @GuardedBy("this")
    private List<?> agentSettings = List.of();

    private volatile List<RegistryClient> clients = List.of();

    private record Running(ServiceWatch watch, Thread thread) {
        void stop() {
            thread.interrupt();
            watch.close();
        }
    }

    /**
     * @param changed gets the key of each service whose instances have changed
     */
    public CatalogWatches(DesiredState desired, Consumer<String> changed) {
        this.desired = desired;
        this.changed = changed;
    }

    /**
     * Watches exactly the services of {@code config}. The watches of unchanged services keep
     * running, because reading thousands of instances again would delay changes.
     */
    public synchronized void follow(ControllerConfig config) {
        List<?> settings =
                Arrays.asList(
                        config.agents(), config.token(), config.agentsTls(), config.waitTime());
        if (!settings.equals(agentSettings)) {
            close();
            agentSettings = settings;
            clients = clients(config);
        }
        Set<ServiceConfig> obsolete = new HashSet<>(watches.keySet());
        config.services().forEach(obsolete::remove);
        obsolete.forEach(service -> Objects.requireNonNull(watches.remove(service)).stop());
        desired.follow(config.services());
        for (ServiceConfig service : config.services()) {
            if (!watches.containsKey(service)) {
                var watch = new ServiceWatch(clients, service, config.waitTime(), desired, changed);
                Thread thread = Thread.ofVirtual().name("watch-" + service.key()).start(watch);
                watches.put(service, new Running(watch, thread));
            }
        }
    }

    /** The agents of the present input, in their order. For any thread. */
    public List<RegistryClient> clients() {
        return clients;
    }

    public static List<RegistryClient> clients(ControllerConfig config) {
        return config.agents().stream()
                .map(agent -> new RegistryClient(agent, config.token(), config.clientTls()))
                .toList();
    }

    /**
     * Never asks with {@code passing}: an instance in maintenance does not pass, but must be known
     * to be drained. The companion filters the answer itself.
     */
    static String path(ServiceConfig service) {
        var query = new UrlQuery();
        service.tags().forEach(tag -> query.add("tag", tag));
        service.nodeMeta().forEach((key, value) -> query.add("node-meta", key + ":" + value));
        query.addGiven("filter", Objects.requireNonNullElse(service.filter(), ""));
        query.addGiven("dc", Objects.requireNonNullElse(service.datacenter(), ""));
        if (service.singleWriter()) {
            query.add("passing-index", "1");
        }
        return UrlQuery.path("/v1/health/service/", service.service()) + query.encoded();
    }

    /**
     * The desired state according to the registry at this moment, for commands that run once. Each
     * service is asked of the first agent that answers.
     *
     * @throws IOException when a service can't be read
     */
    public static DesiredState ask(ControllerConfig config)
            throws IOException, InterruptedException {
        DesiredState desired = DesiredState.of(config);
        List<RegistryClient> clients = clients(config);
        for (ServiceConfig service : config.services()) {
            try (var watch =
                    new ServiceWatch(clients, service, config.waitTime(), desired, _ -> {})) {
                watch.once();
            }
        }
        return desired;
    }

    @Override
    public synchronized void close() {
        watches.values().forEach(Running::stop);
        watches.clear();
        clients.forEach(RegistryClient::close);
    }
}
