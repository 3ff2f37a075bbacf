package registry.haproxy.render;

import java.io.IOException;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import registry.haproxy.catalog.DesiredServer;
import registry.haproxy.config.ControllerConfig;

/** Renders and validates complete configurations for tests. */
public final class Rendering {
    private Rendering() {}

    /** Returns {@code haproxy.cfg} with the given instance, or none, in each slot of a backend. */
    public static String render(
            ConfigRenderer renderer, long version, Map<String, List<Optional<DesiredServer>>> slots) {
        Map<String, Integer> counts = new HashMap<>();
        Map<String, Map<Integer, DesiredServer>> layout = new HashMap<>();
        slots.forEach((key, instances) -> {
            counts.put(key, instances.size());
            Map<Integer, DesiredServer> placed = new TreeMap<>();
            for (int i = 0; i < instances.size(); i++) {
                int number = i + 1;
                instances.get(i).ifPresent(instance -> placed.put(number, instance));
            }
            layout.put(key, placed);
        });
        Structure structure = renderer.structure(counts);
        return structure.withVersion(version).render(new SlotLayout(layout));
    }

    static String validate(ControllerConfig config, String text) throws IOException {
        return new ConfigFile(config.haproxy())
                .validate(text, Path.of(config.haproxy().installation().config() + ".check"));
    }
}
