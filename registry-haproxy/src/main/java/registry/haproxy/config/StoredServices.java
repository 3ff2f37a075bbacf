package registry.haproxy.config;

import com.fasterxml.jackson.databind.node.ObjectNode;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.function.Consumer;
import registry.haproxy.config.ControllerConfig.ServiceConfig;

/** Converts services to and from JSON, using the same key names as the configuration file. */
public final class StoredServices {
    private StoredServices() {}

    /**
     * Reads the services from a file that was written by {@link #write}. Returns an empty list if
     * the file does not exist.
     */
    public static List<ServiceConfig> read(Path file) throws IOException {
        return Files.exists(file)
                ? List.of(ConfigReader.MAPPER.readValue(file.toFile(), ServiceConfig[].class))
                : List.of();
    }

    public static void write(Path file, List<ServiceConfig> services) throws IOException {
        AtomicFile.write(file, ConfigReader.MAPPER.writeValueAsBytes(services));
    }

    /** Returns a copy of a service with the changes that {@code editor} makes to its JSON form. */
    public static ServiceConfig edit(ServiceConfig service, Consumer<ObjectNode> editor) {
        ObjectNode json = ConfigReader.MAPPER.valueToTree(service);
        editor.accept(json);
        return ConfigReader.MAPPER.convertValue(json, ServiceConfig.class);
    }
}
