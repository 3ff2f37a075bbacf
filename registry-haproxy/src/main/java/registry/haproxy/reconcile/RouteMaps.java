package registry.haproxy.reconcile;

import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.regex.Pattern;
import registry.haproxy.config.AtomicFile;
import registry.haproxy.config.ControllerConfig;
import registry.haproxy.config.ControllerConfig.FrontendConfig;
import registry.haproxy.config.ControllerConfig.Route;
import registry.haproxy.config.ControllerConfig.ServiceConfig;
import registry.haproxy.runtime.RuntimeApi;
import registry.haproxy.runtime.SlotChange;

/**
 * The routing tables of the shared frontends. Each frontend has one HAProxy map file, which maps a
 * host and path to a backend. HAProxy reads the file at startup. Later changes are applied through
 * the runtime API, so changing a route does not require a reload.
 *
 * @param files the entries of each map file, with keys as described in {@link Route#keys}
 */
public record RouteMaps(Map<Path, Map<String, String>> files) {
    private static final Pattern EMPTY_REPLY = Pattern.compile("");

    public static RouteMaps of(ControllerConfig config) {
        Map<Path, Map<String, String>> files = new LinkedHashMap<>();
        for (FrontendConfig frontend : config.frontends()) {
            files.put(config.mapFile(frontend.key()), new TreeMap<>());
        }
        for (ServiceConfig service : config.services()) {
            for (Route route : service.routes()) {
                Map<String, String> file = files.get(config.mapFile(route.frontend()));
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
     * @param configFile HAProxy's configuration file. Its permissions, and if possible its owner
     *     and group, are copied to the map files.
     */
    public void save(Path configFile) throws IOException {
        for (var file : files.entrySet()) {
            var text = new StringBuilder();
            file.getValue().forEach((key, backend) -> text.append(key + " " + backend + "\n"));
            AtomicFile.write(file.getKey(), text.toString(), configFile);
        }
    }

    /**
     * Returns the changes that bring the maps of the running HAProxy up to date. A route to a
     * backend that is not in {@code backends} is deferred until a reload has added the backend.
     */
    public List<SlotChange> changes(RuntimeApi.Session session, Set<String> backends)
            throws IOException {
        List<SlotChange> changes = new ArrayList<>();
        for (var file : files.entrySet()) {
            String reply = session.send("show map " + file.getKey());
            if (reply.startsWith("Unknown map")) {
                continue;
            }
            Map<String, String> actual = entries(reply);
            file.getValue()
                    .forEach((key, backend) -> {
                        String current = actual.remove(key);
                        if (!backend.equals(current) && backends.contains(backend)) {
                            String verb = current == null ? "add" : "set";
                            changes.add(change(verb, file.getKey(), key + " " + backend));
                        }
                    });
            actual.keySet().forEach(key -> changes.add(change("del", file.getKey(), key)));
        }
        return changes;
    }

    /** Parses the output of {@code show map}. Each line has a memory address, a key and a value. */
    private static Map<String, String> entries(String reply) {
        Map<String, String> entries = new TreeMap<>();
        for (String line : reply.split("\n")) {
            String[] fields = line.split(" ");
            if (fields.length == 3) {
                entries.put(fields[1], fields[2]);
            }
        }
        return entries;
    }

    private static SlotChange change(String verb, Path file, String entry) {
        return new SlotChange(
                "changed route: action=%s entry=\"%s\"".formatted(verb, entry),
                List.of(new SlotChange.Command(verb + " map " + file + " " + entry, EMPTY_REPLY)));
    }
}
