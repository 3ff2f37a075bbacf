package registry.cli.agent;

import registry.agent.Version;
import registry.api.compat.ConsulVersion;
import registry.cli.client.AgentConnection;
import registry.cli.terminal.CommandException;
import registry.cli.terminal.Terminal;
import registry.common.cli.Flags;
import tools.jackson.databind.node.JsonNodeFactory;
import tools.jackson.databind.node.ObjectNode;

/** The {@code registry version} command. */
public final class VersionCommand {
    private VersionCommand() {}

    /**
     * Prints the Consul version that this build is compatible with. The output uses Consul's format, because scripts
     * parse it. If no flags are given, the launcher script prints the version without starting a JVM.
     */
    public static void run(Flags flags, Terminal terminal, AgentConnection agent) {
        switch (flags.get("format", "pretty")) {
            case "pretty" -> {
                terminal.out().print(Version.TEXT);
                terminal.out().flush();
            }
            case "json" -> {
                ObjectNode json = JsonNodeFactory.instance.objectNode().put("Version", ConsulVersion.TEXT);
                json.put("Revision", "").put("Prerelease", "");
                json.putObject("RPC").put("Default", 2).put("Min", 2).put("Max", 3);
                terminal.printJson(json);
            }
            default -> throw new CommandException("Invalid format, valid formats are: [pretty json]");
        }
    }
}
