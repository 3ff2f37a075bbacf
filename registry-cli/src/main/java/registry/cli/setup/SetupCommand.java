package registry.cli.setup;

import java.io.IOException;
import java.net.InetAddress;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Optional;
import java.util.stream.Stream;
import registry.agent.config.ConfigException;
import registry.agent.config.ConfigLoader;
import registry.agent.config.LoadedConfig;
import registry.cli.client.AgentConnection;
import registry.cli.cluster.KeyringCommands;
import registry.cli.terminal.CommandException;
import registry.cli.terminal.Terminal;
import registry.common.cli.Flags;
import registry.common.os.ShellWords;
import tools.jackson.databind.node.ObjectNode;

/**
 * The {@code registry setup} command. It generates a configuration file, validates it with the agent's loader before
 * writing it, and prints the next commands. It does not start or contact an agent.
 */
public final class SetupCommand {
    private static final String DEFAULT_DIRECTORY = "/etc/consul.d";
    private static final Path DEFAULT_DATA_DIR = Path.of("/var/lib/registry");

    /** The keys that mark a file as an agent's main configuration, such as that of Consul. */
    private static final List<String> MAIN_KEYS = List.of("data_dir", "encrypt", "server");

    /** The keys that the flags set. */
    private static final List<String> FLAG_KEYS =
            List.of("server", "bind_addr", "datacenter", "encrypt", "acl.enabled");

    private SetupCommand() {}

    public static void run(Flags flags, Terminal terminal, AgentConnection agent) throws IOException {
        if (!flags.arguments().isEmpty()) {
            throw CommandException.usageError(
                    "This command takes no arguments. Separate the addresses in -join with commas.");
        }
        NodeOptions options = NodeOptions.of(flags);
        var file = new ConfigFile(directory(flags, "config-dir", DEFAULT_DIRECTORY));
        Path dataDir = directory(flags, "data-dir", DEFAULT_DATA_DIR.toString())
                .toAbsolutePath()
                .normalize();
        String key = key(flags, terminal, options, file);
        String bindAddress = bindAddress(flags);
        String hcl = options.toHcl(bindAddress, key, dataDir);
        boolean isUnchanged = file.hasSettings(hcl);
        LoadedConfig loaded;
        try {
            if (!isUnchanged) {
                rejectExistingConfiguration(file, flags.isOn("force"));
            }
            loaded = load(file, hcl);
        } catch (ConfigException e) {
            throw invalid(String.valueOf(e.getMessage()));
        }
        if (!loaded.errors().isEmpty()) {
            throw invalid(String.join("\n", loaded.errors()));
        }
        NodeOptions effective = options.overriddenBy(loaded.config());
        String address = loaded.config().addresses().advertise();
        String role = (effective.isServer() ? "a server at " : "a client agent at ") + address;
        if (isUnchanged) {
            terminal.println("%s is unchanged. It configures %s.".formatted(file.path(), role));
        } else {
            if (!flags.isGiven("data-dir") && !isForSystemd(file)) {
                requireUsableDefaultDataDir();
            }
            boolean isReplacement = flags.isOn("force") && file.exists();
            boolean isShared = file.write(hcl, flags.isOn("force"));
            terminal.println("Wrote %s. It configures %s.%s"
                    .formatted(file.path(), role, isShared ? "" : " Only your user can read the file."));
            if (isReplacement) {
                terminal.println("If the agent is already running, restart it.");
            }
        }
        loaded.warnings().forEach(warning -> terminal.printError("Warning: " + warning));
        List<String> overridden = overriddenKeys(file, loaded);
        if (!overridden.isEmpty()) {
            terminal.printError("Warning: another file in %s overrides %s."
                    .formatted(file.directory(), String.join(", ", overridden)));
        }
        if (isForSystemd(file) && !dataDir.equals(DEFAULT_DATA_DIR)) {
            printDirectoryStep(terminal, dataDir, options.isServer());
        }
        printStep(terminal, "Start the agent:", startCommand(file));
        // A key that was passed in is never printed, so that it stays out of automation logs.
        if (effective.isServer() && !flags.isGiven("encrypt")) {
            String effectiveKey = loaded.settings().path("encrypt").asString("");
            printJoinSteps(terminal, effective, address, effectiveKey, flags.isGiven("bind"));
        }
        if (effective.hasAcls() && effective.canBootstrap() && !flags.isGiven("encrypt")) {
            printStep(
                    terminal,
                    "When all servers are running, create the management token and store it securely:",
                    "export CONSUL_HTTP_TOKEN=$(registry acl bootstrap -secret-only)",
                    "echo \"$CONSUL_HTTP_TOKEN\"");
        }
    }

    private static Path directory(Flags flags, String flag, String defaultPath) {
        String path = flags.get(flag, defaultPath);
        if (path.isEmpty()) {
            throw new CommandException("Invalid -%s: the path is empty, expected a directory.".formatted(flag));
        }
        return Path.of(path);
    }

    /** Without systemd, the agent runs as the current user, and must create its data directory itself. */
    private static void requireUsableDefaultDataDir() {
        if (!Files.isWritable(Files.exists(DEFAULT_DATA_DIR) ? DEFAULT_DATA_DIR : Path.of("/var/lib"))) {
            throw new CommandException(
                    ("Nothing was written, because your user cannot write to the data directory %1$s. Choose another "
                                    + "one with -data-dir. If another user will run the agent, pass -data-dir=%1$s.")
                            .formatted(DEFAULT_DATA_DIR));
        }
    }

    /** Returns the key from {@code -encrypt}, or else from the existing file, or else a new key. */
    private static String key(Flags flags, Terminal terminal, NodeOptions options, ConfigFile file) throws IOException {
        if (flags.isGiven("encrypt")) {
            String key = terminal.secret(flags.get("encrypt"), "Gossip key");
            if (key.isEmpty()) {
                throw new CommandException(
                        "Invalid -encrypt: the key is empty. Pass the key that \"registry setup\" printed on the first server.");
            }
            return key;
        }
        Optional<String> existing = file.key();
        if (existing.isEmpty() && !options.canBootstrap()) {
            throw new CommandException("""
                    A node that joins a cluster needs the gossip key. To enter it, add -encrypt=-.
                    To create a cluster, use -server and list all of its servers in -join. For a single server, omit -join.\
                    """);
        }
        return existing.orElseGet(KeyringCommands::generateKey);
    }

    /**
     * Returns {@code -bind}, or else the host's only private address. The file records that address because the agent
     * could no longer choose one after the host gains a Docker bridge or a VPN.
     */
    private static String bindAddress(Flags flags) {
        if (flags.isGiven("bind")) {
            return flags.get("bind");
        }
        List<String> found = ConfigLoader.privateAddresses();
        if (found.size() != 1) {
            throw new CommandException("This host has %s. Set -bind to the address at which other nodes reach it."
                    .formatted(
                            found.isEmpty()
                                    ? "no private IPv4 address"
                                    : "several private IPv4 addresses (%s)".formatted(String.join(", ", found))));
        }
        return found.getFirst();
    }

    private static List<String> overriddenKeys(ConfigFile file, LoadedConfig loaded) {
        ObjectNode written = ConfigLoader.settingsIn(file.path().toString());
        return FLAG_KEYS.stream()
                .filter(key -> {
                    String pointer = "/" + key.replace('.', '/');
                    // With -acl=false, the file has no acl.enabled.
                    String value = written.at(pointer).asString("false");
                    return !value.equals(loaded.settings().at(pointer).asString("false"));
                })
                .toList();
    }

    /** Loads the directory in the agent's order, as it will be after the file is written. */
    private static LoadedConfig load(ConfigFile file, String hcl) throws IOException {
        String path = file.path().toString();
        List<String> paths = Stream.concat(file.siblings().stream(), Stream.of(path))
                .sorted()
                .toList();
        return ConfigLoader.loadWithDraft(paths, path, hcl);
    }

    private static CommandException invalid(String reason) {
        return new CommandException("Nothing was written, because the configuration would be invalid: " + reason);
    }

    private static void rejectExistingConfiguration(ConfigFile file, boolean force) throws IOException {
        for (String other : file.siblings()) {
            ObjectNode settings = ConfigLoader.settingsIn(other);
            List<String> keys = MAIN_KEYS.stream().filter(settings::has).toList();
            if (!keys.isEmpty()) {
                throw new CommandException(("Nothing was written, because %s already configures an agent: it sets %s. "
                                + "To keep that configuration, start the agent without "
                                + "running setup. To replace it, remove these keys from the file.")
                        .formatted(other, String.join(", ", keys)));
            }
        }
        if (file.exists() && !force) {
            throw new CommandException(
                    "Nothing was written, because %s exists and has different settings. To replace it, add -force."
                            .formatted(file.path()));
        }
    }

    private static boolean isForSystemd(ConfigFile file) {
        return file.directory().toAbsolutePath().normalize().equals(Path.of(DEFAULT_DIRECTORY));
    }

    private static String startCommand(ConfigFile file) {
        return isForSystemd(file)
                ? "systemctl enable --now registry"
                : "registry agent -config-dir="
                        + file.directory().toAbsolutePath().normalize();
    }

    /** systemd creates only the default directories, and the unit's user can rarely create others. */
    private static void printDirectoryStep(Terminal terminal, Path dataDir, boolean isServer) {
        String command = "install -d -m 700 -o registry -g registry " + ShellWords.quote(dataDir.toString());
        printStep(
                terminal,
                "Create the agent's directories:",
                isServer ? command + " " + ShellWords.quote(NodeOptions.snapshotDir(dataDir)) : command);
    }

    private static void printJoinSteps(
            Terminal terminal, NodeOptions options, String address, String key, boolean needsBind) {
        if (options.servers().isEmpty() && InetAddress.ofLiteral(address).isLoopbackAddress()) {
            return;
        }
        printStep(
                terminal,
                options.servers().size() > 1
                        ? "On each of the other servers, run:"
                        : "To add a server, run this command on its host:",
                options.forOtherNode(true, address).command(needsBind));
        printStep(
                terminal,
                "On each client node, run:",
                options.forOtherNode(false, address).command(needsBind));
        if (needsBind) {
            terminal.println("\nReplace ADDRESS with the address of the host that runs the command.");
        }
        printStep(terminal, "These commands prompt for the gossip key. Keep it secret:", key);
    }

    private static void printStep(Terminal terminal, String instruction, String... commands) {
        terminal.println("\n" + instruction + "\n");
        Stream.of(commands).forEach(command -> terminal.println("    " + command));
    }
}
