package registry.cli.agent;

import com.fasterxml.jackson.databind.node.JsonNodeFactory;
import com.fasterxml.jackson.databind.node.ObjectNode;
import java.io.File;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.stream.Stream;
import registry.agent.Agent;
import registry.agent.Version;
import registry.agent.config.AgentFlags;
import registry.agent.config.ConfigException;
import registry.agent.config.ConfigLoader;
import registry.agent.config.ConfigSources;
import registry.agent.config.NotConfiguredException;
import registry.agent.migration.MigrationCheck;
import registry.agent.migration.MigrationReport;
import registry.cli.client.AgentConnection;
import registry.cli.terminal.CommandException;
import registry.cli.terminal.Terminal;
import registry.common.cli.Flags;

/** The {@code agent}, {@code validate} and {@code version} commands, which do not connect to an agent. */
public final class OfflineCommands {
    private static final String VERSION_PREFIX = "Consul v";
    private static final String GETTING_STARTED = """
            To start a development agent: registry agent -dev
            To configure this host for production: registry setup -help\
            """;

    /** EX_CONFIG from sysexits.h. The systemd unit does not restart the agent after this code. */
    private static final int EXIT_NOT_CONFIGURED = 78;

    private OfflineCommands() {}

    /** Runs an agent until it stops. */
    public static void run(Flags flags, Terminal terminal, AgentConnection agent) {
        if (!flags.arguments().isEmpty()) {
            throw new CommandException("==> Unexpected extra arguments: " + describeExtraArguments(flags));
        }
        try {
            int code = Agent.run(sources(flags));
            if (code != 0) {
                throw new CommandException("", code);
            }
        } catch (NotConfiguredException e) {
            throw new CommandException("==> " + e.getMessage(), EXIT_NOT_CONFIGURED);
        } catch (ConfigException e) {
            String advice = flags.given().isEmpty() ? "\n" + GETTING_STARTED : "";
            throw new CommandException("==> " + e.getMessage() + advice);
        }
    }

    /**
     * Returns whether the arguments may be parts of an auto-join entry. The shell splits an unquoted entry, and flag
     * parsing can stop at the first argument.
     */
    private static boolean hasAutoJoinEntry(Flags flags) {
        return Stream.concat(flags.given().values().stream().flatMap(List::stream), flags.arguments().stream())
                .anyMatch(word -> word.contains("provider=") || word.contains("exec="));
    }

    private static String describeExtraArguments(Flags flags) {
        return hasAutoJoinEntry(flags)
                ? "hidden, because they may contain credentials. Put each cloud auto-join entry in quotes."
                : "[" + String.join(" ", flags.arguments()) + "]";
    }

    public static ConfigSources sources(Flags flags) {
        return sources(flags, List.of());
    }

    private static ConfigSources sources(Flags flags, List<String> morePaths) {
        List<String> paths = flags.inOrder(Set.of("config-file", "config-dir"));
        return new ConfigSources(
                flags.isOn("dev"),
                Stream.concat(paths.stream(), morePaths.stream()).toList(),
                flags.get("config-format"),
                flags.all("hcl"),
                AgentFlags.settings(flags.given()));
    }

    /**
     * Validates a complete configuration, files with only service and check definitions, or the configuration of a
     * running agent.
     *
     * @param agentFlags the unparsed flags of the {@code agent} command
     */
    public static void validate(Flags flags, Terminal terminal, Flags agentFlags) {
        boolean hasPid = flags.isGiven("pid");
        if (hasPid && (!flags.arguments().isEmpty() || flags.isOn("from-consul"))) {
            throw CommandException.usageError("-pid cannot be combined with files or -from-consul.");
        }
        if (hasAutoJoinEntry(flags) && !flags.arguments().stream().allMatch(path -> new File(path).exists())) {
            throw new CommandException("An argument is not an accessible file or directory. It is hidden, because it "
                    + "may contain credentials. Put each cloud auto-join entry in quotes.");
        }
        if (flags.isOn("from-consul")) {
            checkMigration(flags, terminal);
            return;
        }
        for (String name : flags.given().keySet()) {
            if (agentFlags.names().contains(name) && !name.equals("config-format")) {
                throw CommandException.usageError("-%s requires -from-consul.".formatted(name));
            }
        }
        if (!hasPid && flags.arguments().isEmpty()) {
            throw new CommandException("Must specify at least one config file or directory");
        }
        ConfigLoader.Validation result = hasPid
                ? ConfigLoader.validate(sourcesOf(flags.get("pid"), agentFlags))
                : ConfigLoader.validate(flags.arguments(), flags.get("config-format"));
        boolean isValid = result.errors().isEmpty();
        if (flags.isJson()) {
            terminal.printJson(
                    new TreeMap<>(Map.of("Valid", isValid, "Errors", result.errors(), "Warnings", result.warnings())));
        } else if (!isValid) {
            terminal.printError("Config validation failed: " + String.join("\n", result.errors()));
        } else if (!flags.isOn("quiet")) {
            result.warnings().forEach(terminal::printError);
            terminal.println("Configuration is valid!");
        }
        if (!isValid) {
            throw new CommandException("");
        }
    }

    /** Returns the configuration sources that the command line of a running agent names. */
    private static ConfigSources sourcesOf(String pid, Flags agentFlags) {
        Path process = Path.of("/proc", pid);
        try {
            // Renaming the process pads its command line with empty arguments, which are not flags.
            List<String> args =
                    List.of(Files.readString(process.resolve("cmdline")).split("\0", -1));
            int command = args.indexOf("agent");
            if (command < 0) {
                throw new CommandException("Invalid -pid %s: the process is not an agent.".formatted(pid));
            }
            agentFlags.parse(args.subList(command + 1, args.size()), Flags.Trailing.NONE);
        } catch (IOException e) {
            throw new CommandException("Invalid -pid %s: expected the ID of a running process.".formatted(pid));
        }
        ConfigSources given = sources(agentFlags);
        Path workingDirectory = process.resolve("cwd");
        return new ConfigSources(
                given.devMode(),
                given.paths().stream()
                        .map(path -> workingDirectory.resolve(path).toString())
                        .toList(),
                given.format(),
                given.fragments(),
                given.flags());
    }

    private static void checkMigration(Flags flags, Terminal terminal) {
        MigrationReport report = MigrationCheck.run(sources(flags, flags.arguments()));
        boolean hasFailed = !report.rejected().isEmpty();
        var printer = new MigrationReportPrinter(report, terminal);
        if (flags.isJson()) {
            printer.printJson();
        } else if (hasFailed || !flags.isOn("quiet")) {
            printer.printText();
        }
        if (hasFailed) {
            throw new CommandException("");
        }
    }

    /**
     * Prints the Consul version that this build is compatible with. The output uses Consul's format, because scripts
     * parse it. If no flags are given, the launcher script prints the version without starting a JVM.
     */
    public static void version(Flags flags, Terminal terminal, AgentConnection agent) {
        switch (flags.get("format", "pretty")) {
            case "pretty" -> {
                terminal.out().print(Version.TEXT);
                terminal.out().flush();
            }
            case "json" -> {
                String version = Version.TEXT.substring(VERSION_PREFIX.length(), Version.TEXT.indexOf('\n'));
                ObjectNode json = JsonNodeFactory.instance.objectNode().put("Version", version);
                json.put("Revision", "").put("Prerelease", "");
                json.putObject("RPC").put("Default", 2).put("Min", 2).put("Max", 3);
                terminal.printJson(json);
            }
            default -> throw new CommandException("Invalid format, valid formats are: [pretty json]");
        }
    }
}
