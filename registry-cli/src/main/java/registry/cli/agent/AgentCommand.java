package registry.cli.agent;

import java.util.List;
import java.util.Set;
import java.util.stream.Stream;
import registry.agent.Agent;
import registry.agent.config.AgentFlags;
import registry.agent.config.ConfigException;
import registry.agent.config.ConfigSources;
import registry.agent.config.NotConfiguredException;
import registry.cli.client.AgentConnection;
import registry.cli.terminal.CommandException;
import registry.cli.terminal.Terminal;
import registry.common.cli.Flags;

/** The {@code registry agent} command, which runs an agent in this process. */
public final class AgentCommand {
    private static final String GETTING_STARTED = """
            To start a development agent: registry agent -dev
            To configure this host for production: registry setup -help\
            """;

    /** EX_CONFIG from sysexits.h. The systemd unit does not restart the agent after this code. */
    private static final int EXIT_NOT_CONFIGURED = 78;

    private AgentCommand() {}

    /** Runs an agent until it stops. */
    public static void run(Flags flags, Terminal terminal, AgentConnection agent) {
        if (!flags.arguments().isEmpty()) {
            throw new CommandException("==> Unexpected extra arguments: " + describeExtraArguments(flags));
        }
        try {
            int code = Agent.run(sources(flags));
            if (code != 0) {
                throw CommandException.silentExit(code);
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
    static boolean hasAutoJoinEntry(Flags flags) {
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

    static ConfigSources sources(Flags flags, List<String> morePaths) {
        List<String> paths = flags.inOrder(Set.of("config-file", "config-dir"));
        return new ConfigSources(
                flags.isOn("dev"),
                Stream.concat(paths.stream(), morePaths.stream()).toList(),
                flags.get("config-format"),
                flags.all("hcl"),
                AgentFlags.settings(flags.given()));
    }
}
