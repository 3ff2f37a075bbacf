package registry.cli;

import java.util.List;
import java.util.Map;
import java.util.Optional;
import registry.cli.terminal.CommandException;
import registry.cli.terminal.Terminal;
import registry.common.cli.Flags;

/** Explains the commands and flags of Consul that have no equivalent here. */
final class Unsupported {
    private static final String REJECTED_PREFIX = "Not supported: ";
    private static final String IGNORED_PREFIX = "Has no effect: ";

    private static final String NO_MESH = "there is no service mesh";
    private static final String NO_PEERING = "there is no cluster peering";
    private static final String ENTERPRISE = "it belongs to Consul Enterprise";

    /** The reason for each command or group that {@code commands.txt} does not list. */
    private static final Map<String, String> COMMANDS = Map.ofEntries(
            Map.entry("license", ENTERPRISE),
            Map.entry("namespace", ENTERPRISE),
            Map.entry("operator area", ENTERPRISE),
            Map.entry("operator utilization", ENTERPRISE),
            Map.entry("partition", ENTERPRISE),
            Map.entry("peering", NO_PEERING),
            Map.entry("resource", NO_MESH),
            Map.entry("rtt", "there are no network coordinates"),
            Map.entry("services export", NO_PEERING),
            Map.entry("services exported-services", NO_PEERING),
            Map.entry(
                    "snapshot agent",
                    "run \"snapshot save FILE\" from cron, or set snapshot_agent in the server configuration"),
            Map.entry("troubleshoot", "to diagnose problems in the cluster, run \"status\""));

    private Unsupported() {}

    /** Returns the error message if the arguments start with an unsupported command. */
    static Optional<String> commandError(List<String> args) {
        String line = String.join(" ", args.subList(0, Math.min(2, args.size()))) + " ";
        return COMMANDS.entrySet().stream()
                .filter(command -> line.startsWith(command.getKey() + " "))
                .map(command ->
                        "The \"%s\" command is not supported: %s.".formatted(command.getKey(), command.getValue()))
                .findFirst();
    }

    /**
     * Warns about each given flag that has no effect.
     *
     * @throws CommandException if a given flag is not supported
     */
    static void checkFlags(Flags flags, Terminal terminal) {
        for (String name : flags.given().keySet()) {
            String description = flags.description(name);
            boolean isOff = flags.takesValue(name) ? flags.get(name).isEmpty() : !flags.isOn(name);
            if (description.startsWith(REJECTED_PREFIX) && !isOff) {
                throw new CommandException(
                        "-%s is not supported: %s".formatted(name, description.substring(REJECTED_PREFIX.length())));
            }
            if (description.startsWith(IGNORED_PREFIX)) {
                terminal.printError("Warning: -%s has no effect: %s"
                        .formatted(name, description.substring(IGNORED_PREFIX.length())));
            }
        }
    }
}
