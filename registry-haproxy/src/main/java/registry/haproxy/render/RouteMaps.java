package registry.haproxy.render;

import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.regex.Pattern;
import registry.haproxy.config.AtomicFile;
import registry.haproxy.config.ControllerConfig;
import registry.haproxy.config.ControllerConfig.FrontendConfig;
import registry.haproxy.config.ControllerConfig.Route;
import registry.haproxy.config.ControllerConfig.ServiceConfig;
import registry.haproxy.runtime.SlotChange;
import registry.haproxy.runtime.Worker;

/**
 * The routing tables of the shared frontends. Each frontend has one HAProxy map file, which maps a host and path to a
 * backend. HAProxy reads the file at startup. Later changes are applied through the runtime API, so changing a route
 * does not require a reload. If an edit requires one for another reason, all routes wait for it, because a mix of old
 * and new routes can send a request to a backend that neither configuration selects.
 *
 * @param files the entries of each map file, by path, with keys as described in {@link Route#keys}
 */
public record RouteMaps(Map<String, Map<String, String>> files) {
    private static final Pattern EMPTY_REPLY = Pattern.compile("");

    /** Sorts the keys that match one request by the rules of {@link Frontends}, the winner last. */
    private static final Comparator<String> PRECEDENCE = Comparator.comparing((String key) -> !key.startsWith("*/"))
            .thenComparing(key -> !key.startsWith("*"))
            .thenComparingInt(String::length);

    public static RouteMaps of(ControllerConfig config) {
        Map<String, Map<String, String>> files = new LinkedHashMap<>();
        for (FrontendConfig frontend : config.frontends()) {
            files.put(config.mapFile(frontend.key()).toString(), new TreeMap<>());
        }
        for (ServiceConfig service : config.services()) {
            for (Route route : service.routes()) {
                Map<String, String> file =
                        files.get(config.mapFile(route.frontend()).toString());
                if (file != null) {
                    route.keys().forEach(key -> file.put(key, service.key()));
                }
            }
        }
        return new RouteMaps(files);
    }

    /**
     * Writes the map files whose contents have changed.
     *
     * @param configFile HAProxy's configuration file. Its permissions, and if possible its owner and group, are copied
     *     to the map files.
     */
    public void save(Path configFile) throws IOException {
        for (var file : files.entrySet()) {
            var text = new StringBuilder();
            file.getValue().forEach((key, backend) -> text.append(key + " " + backend + "\n"));
            AtomicFile.write(Path.of(file.getKey()), text.toString(), configFile);
        }
    }

    /**
     * Returns the changes that bring the maps of a worker up to date. Their order ensures that a request always follows
     * either its old or its new route: entries are added from the highest precedence down, and then deleted from the
     * lowest up.
     */
    public List<SlotChange> changes(Worker worker) {
        List<SlotChange> changes = new ArrayList<>();
        files.forEach((file, wanted) -> {
            Map<String, String> actual = worker.routes().getOrDefault(file, wanted);
            wanted.entrySet().stream()
                    .filter(entry -> !entry.getValue().equals(actual.get(entry.getKey())))
                    .sorted(Map.Entry.comparingByKey(PRECEDENCE.reversed()))
                    .forEach(entry -> changes.add(change(
                            actual.containsKey(entry.getKey()) ? "set" : "add",
                            file,
                            entry.getKey() + " " + entry.getValue())));
            actual.keySet().stream()
                    .filter(key -> !wanted.containsKey(key))
                    .sorted(PRECEDENCE)
                    .forEach(key -> changes.add(change("del", file, key)));
        });
        return changes;
    }

    private static SlotChange change(String verb, String file, String entry) {
        return new SlotChange(
                "changed route: action=%s entry=\"%s\"".formatted(verb, entry),
                List.of(new SlotChange.Command(verb + " map " + file + " " + entry, EMPTY_REPLY)));
    }
}
