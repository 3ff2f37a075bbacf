package registry.agent.config;

import java.util.List;
import tools.jackson.databind.node.JsonNodeFactory;
import tools.jackson.databind.node.ObjectNode;

/**
 * The sources of an agent's configuration. In increasing order of precedence, these are the defaults, the defaults of
 * {@code -dev}, the files and directories in the given order, the flags, and the HCL fragments. If {@code format} is
 * empty, each file's extension determines its format.
 */
public record ConfigSources(
        boolean devMode, List<String> paths, String format, List<String> fragments, ObjectNode flags) {
    public ConfigSources {
        paths = List.copyOf(paths);
        fragments = List.copyOf(fragments);
    }

    public static ConfigSources files(List<String> paths, String format) {
        return new ConfigSources(false, paths, format, List.of(), JsonNodeFactory.instance.objectNode());
    }
}
