package registry.agent.config;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.ArrayList;
import java.util.List;
import java.util.stream.IntStream;
import registry.agent.config.HostDefaults.HostAddress;
import registry.api.json.Json;
import registry.common.net.IpNetwork;
import tools.jackson.databind.node.JsonNodeFactory;
import tools.jackson.databind.node.ObjectNode;

/**
 * Test fixture that writes configuration files and loads them. Paths in the returned messages are relative to the test
 * directory.
 */
final class Sources {
    private final Path directory;
    private final List<String> paths = new ArrayList<>();
    private final ObjectNode flags = JsonNodeFactory.instance.objectNode();
    private List<HostAddress> addresses = List.of(address("eth0", "10.0.0.7/24"));
    private final List<String> fragments = new ArrayList<>();
    private String hostName = "here";
    private boolean dev;
    private String format = "";

    Sources(Path directory) {
        this.directory = directory;
        flags.put("data_dir", directory.resolve("data").toString());
    }

    /** Writes a file with mode 0600 and adds it to the sources. */
    Sources file(String name, String text) {
        write(name, text);
        return path(name);
    }

    Sources write(String name, String text) {
        try {
            Path file = directory.resolve(name);
            Files.createDirectories(file.getParent());
            Files.writeString(file, text);
            Files.setPosixFilePermissions(file, PosixFilePermissions.fromString("rw-------"));
            return this;
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    Sources mode(String name, String mode) throws IOException {
        Files.setPosixFilePermissions(directory.resolve(name), PosixFilePermissions.fromString(mode));
        return this;
    }

    Sources path(String name) {
        paths.add(directory.resolve(name).toString());
        return this;
    }

    /** Adds command-line flags, given in the JSON format of a configuration file. */
    Sources flags(String json) {
        Settings.merge(flags, (ObjectNode) Json.tree(json.getBytes(StandardCharsets.UTF_8)));
        return this;
    }

    /** Adds an HCL fragment, as the {@code -hcl} flag does. */
    Sources fragment(String hcl) {
        fragments.add(hcl);
        return this;
    }

    Sources dev() {
        dev = true;
        flags.remove("data_dir");
        return this;
    }

    Sources noDataDir() {
        flags.remove("data_dir");
        return this;
    }

    Sources format(String name) {
        format = name;
        return this;
    }

    Sources hostName(String name) {
        hostName = name;
        return this;
    }

    /** Sets the host's addresses, on the interfaces {@code eth0}, {@code eth1} and so on. */
    Sources host(String... networks) {
        addresses = IntStream.range(0, networks.length)
                .mapToObj(n -> address("eth" + n, networks[n]))
                .toList();
        return this;
    }

    /** Creates a host address. Only the interface {@code eth0} has a default route. */
    static HostAddress address(String name, String network) {
        IpNetwork parsed = IpNetwork.parse(network);
        return new HostAddress(name, parsed.address(), parsed.bits(), true, true, name.equals("eth0"));
    }

    LoadedConfig load() throws ConfigException {
        var hostDefaults = new HostDefaults(hostName, addresses);
        return ConfigLoader.load(new ConfigSources(dev, paths, format, fragments, flags), hostDefaults);
    }

    LoadedConfig reload(LoadedConfig running) {
        return ConfigLoader.reload(
                new ConfigSources(dev, paths, format, fragments, flags),
                running,
                new HostDefaults(hostName, addresses));
    }

    AgentConfig config() throws ConfigException {
        return load().config();
    }

    /** Loads the configuration and returns its warnings. */
    List<String> warnings() throws ConfigException {
        return load().warnings().stream().map(this::relative).toList();
    }

    /** Loads the configuration, which must fail, and returns the error message. */
    String loadError() {
        try {
            load();
        } catch (ConfigException e) {
            return relative(String.valueOf(e.getMessage()));
        }
        throw new AssertionError("expected the configuration to be rejected");
    }

    private String relative(String text) {
        return text.replace(directory + "/", "");
    }
}
