package registry.agent.config;

import java.lang.reflect.RecordComponent;
import java.util.Arrays;
import java.util.List;
import registry.api.json.Json;

/**
 * A factory of agent configurations for tests. Tests load a configuration and replace individual record components by
 * name, so they do not have to change when a new setting is added.
 */
public final class TestConfigs {
    private TestConfigs() {}

    /** Loads the configuration of the agent {@code n1} from the given JSON settings. */
    public static AgentConfig load(String settings, boolean isServer) {
        var flags = Json.mapper().createObjectNode();
        flags.put("server", isServer)
                .put("bootstrap_expect", isServer ? 1 : 0)
                .put("data_dir", "/nonexistent/registry-test")
                .put("acl_default_policy", "allow")
                .put("bind_addr", "127.0.0.1")
                .put("node_name", "n1");
        try {
            return ConfigLoader.load(new ConfigSources(false, List.of(), "", List.of(settings), flags))
                    .config();
        } catch (ConfigException e) {
            throw new IllegalArgumentException(e);
        }
    }

    /** Returns a copy of a record with one component replaced. */
    public static <T extends Record> T with(T record, String name, Object value) {
        RecordComponent[] components = record.getClass().getRecordComponents();
        if (Arrays.stream(components).noneMatch(component -> component.getName().equals(name))) {
            throw new IllegalArgumentException(record.getClass() + " has no component " + name);
        }
        try {
            var values = new Object[components.length];
            for (int i = 0; i < values.length; i++) {
                var accessor = components[i].getAccessor();
                accessor.setAccessible(true);
                values[i] = components[i].getName().equals(name) ? value : accessor.invoke(record);
            }
            @SuppressWarnings("unchecked")
            var type = (Class<T>) record.getClass();
            var types = Arrays.stream(components).map(RecordComponent::getType).toArray(Class<?>[]::new);
            return type.getDeclaredConstructor(types).newInstance(values);
        } catch (ReflectiveOperationException e) {
            throw new IllegalStateException(e);
        }
    }
}
