package registry.it.histories;

import java.time.Duration;
import java.time.Instant;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import org.jspecify.annotations.Nullable;

/**
 * The definition of a check whose every result is passing.
 *
 * @param instance the instance that the check belongs to, or null for a node check
 * @param usesApi whether the check is registered through the API instead of the configuration file
 */
record Check(String id, Member host, @Nullable Instance instance, boolean usesApi, Probe probe) {
    /** What a check does. */
    sealed interface Probe {}

    record Http(Instance target, int intervalSeconds, int runSeconds) implements Probe {}

    record Tcp(Instance target, int intervalSeconds) implements Probe {}

    record Script(int intervalSeconds, int runSeconds) implements Probe {}

    /** A check that the application updates continually, starting at {@code firstUpdate}. */
    record Ttl(Duration ttl, Instant firstUpdate) implements Probe {}

    /** An alias of an instance, or of that instance's whole node. */
    record Alias(Instance target, boolean isOfNode) implements Probe {}

    /** Returns the fields of the definition that depend on the probe, spelled for the API or for a file. */
    Map<String, Object> probeFields() {
        var fields = new LinkedHashMap<String, Object>();
        switch (probe) {
            case Http(Instance target, int interval, int run) -> {
                fields.put("http", "http://127.0.0.1:" + target.port + Instance.SLEEP_PATH + run);
                fields.putAll(schedule(interval));
            }
            case Tcp(Instance target, int interval) -> {
                fields.put("tcp", "127.0.0.1:" + target.port);
                fields.putAll(schedule(interval));
            }
            case Script(int interval, int run) -> {
                fields.put("args", List.of("sleep", Integer.toString(run)));
                fields.putAll(schedule(interval));
            }
            case Ttl ttl -> fields.put("ttl", ttl.ttl().toSeconds() + "s");
            case Alias(Instance target, boolean isOfNode) -> {
                if (target.host != host) {
                    fields.put(usesApi ? "AliasNode" : "alias_node", target.host.name);
                }
                if (!isOfNode) {
                    fields.put(usesApi ? "AliasService" : "alias_service", target.id);
                }
            }
        }
        return fields;
    }

    private static Map<String, String> schedule(int intervalSeconds) {
        return Map.of("interval", intervalSeconds + "s", "timeout", "1m");
    }

    Check withId(String newId) {
        return new Check(newId, host, instance, usesApi, probe);
    }

    Check withProbe(Probe newProbe) {
        return new Check(id, host, instance, usesApi, newProbe);
    }

    @Override
    public String toString() {
        return "%s of %s on %s (%s): %s"
                .formatted(id, instance == null ? "the node" : instance.id, host, usesApi ? "API" : "file", probe);
    }
}
