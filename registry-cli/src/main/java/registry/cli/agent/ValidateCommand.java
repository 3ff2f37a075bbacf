package registry.cli.agent;

import java.io.File;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.function.Consumer;
import registry.agent.config.AclOmissionCheck;
import registry.agent.config.AgentConfig;
import registry.agent.config.ConfigLoader;
import registry.agent.config.ConfigSources;
import registry.agent.datadir.ConsulFingerprint;
import registry.agent.datadir.ConsulMigration;
import registry.agent.gossip.seed.GossipFiles;
import registry.agent.gossip.seed.IsolationCheck;
import registry.agent.migration.MigrationCheck;
import registry.agent.migration.MigrationReport;
import registry.cli.terminal.CommandException;
import registry.cli.terminal.Terminal;
import registry.common.cli.Flags;
import registry.common.encryption.Keyring;

/** The {@code registry validate} command, which checks a configuration without connecting to an agent. */
public final class ValidateCommand {
    private ValidateCommand() {}

    /**
     * Validates a complete configuration, files with only service and check definitions, or the configuration of a
     * running agent.
     *
     * @param agentFlags the unparsed flags of the {@code agent} command
     */
    public static void run(Flags flags, Terminal terminal, Flags agentFlags) {
        boolean hasPid = flags.isGiven("pid");
        if (hasPid && (!flags.arguments().isEmpty() || flags.isOn("from-consul"))) {
            throw CommandException.usageError("-pid cannot be combined with files or -from-consul.");
        }
        if (AgentCommand.hasAutoJoinEntry(flags)
                && !flags.arguments().stream().allMatch(path -> new File(path).exists())) {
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
        var errors = new ArrayList<>(result.errors());
        var warnings = new ArrayList<>(result.warnings());
        if (result.config() != null) {
            Path workingDirectory = hasPid ? Path.of("/proc", flags.get("pid"), "cwd") : Path.of("");
            Consumer<String> lacksKey = hasPid
                    ? errors::add
                    : error -> warnings.add("Unless it gets a key from -encrypt, the agent will not start: " + error);
            new IsolationCheck(result.config(), workingDirectory).run(lacksKey, warnings::add);
            checkDataDir(result.config(), workingDirectory, errors, warnings);
        }
        boolean isValid = errors.isEmpty();
        if (flags.isJson()) {
            terminal.printJson(new TreeMap<>(Map.of("Valid", isValid, "Errors", errors, "Warnings", warnings)));
        } else if (!isValid) {
            terminal.printError("Config validation failed: " + String.join("\n", errors));
        } else if (!flags.isOn("quiet")) {
            warnings.forEach(terminal::printError);
            terminal.println("Configuration is valid!");
        }
        if (!isValid) {
            throw CommandException.silentExit(1);
        }
    }

    private static void checkDataDir(
            AgentConfig config, Path workingDirectory, List<String> errors, List<String> warnings) {
        Path configured = config.node().dataDir();
        if (configured == null || config.node().devMode()) {
            return;
        }
        Path dataDir = workingDirectory.resolve(configured);
        AclOmissionCheck.error(config, dataDir).ifPresent(errors::add);
        try {
            if (config.node().server()) {
                ConsulFingerprint.error(dataDir).ifPresent(errors::add);
            }
            if (Keyring.wouldLackConfiguredKey(config.gossip().security(), dataDir.resolve(GossipFiles.KEYRING))) {
                warnings.add("encrypt is not in this agent's keyring, so a new node with this configuration could not "
                        + "join. Set encrypt to the current key, which \"registry keyring -list\" shows");
            }
            if (ConsulMigration.wouldImportState(config, dataDir)) {
                // A server that joins a running cluster skips the import.
                ConsulMigration.aclError(config, dataDir)
                        .ifPresent(config.gossip().joinsOthers() ? warnings::add : errors::add);
            }
        } catch (IOException e) {
            // Usually, only the agent's user can read the directory. The agent itself reports invalid files.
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
        ConfigSources given = AgentCommand.sources(agentFlags);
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
        MigrationReport report = MigrationCheck.run(AgentCommand.sources(flags, flags.arguments()));
        boolean hasFailed = !report.rejected().isEmpty();
        var printer = new MigrationReportPrinter(report, terminal);
        if (flags.isJson()) {
            printer.printJson();
        } else if (hasFailed || !flags.isOn("quiet")) {
            printer.printText();
        }
        if (hasFailed) {
            throw CommandException.silentExit(1);
        }
    }
}
