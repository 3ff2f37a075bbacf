package registry.haproxy;

import java.io.IOException;
import java.security.Security;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import org.slf4j.LoggerFactory;
import org.slf4j.helpers.NOP_FallbackServiceProvider;
import org.slf4j.helpers.Reporter;
import registry.common.cli.CommandSpecs;
import registry.common.cli.Flags;
import registry.common.cli.StandardOutput;
import registry.common.os.AsyncLogStream;
import registry.common.os.DurableFiles;
import registry.common.os.HostEnvironment;
import registry.haproxy.config.InvalidConfigException;

/** The entry point of {@code registry-haproxy}. */
public final class HaproxyMain {
    static final CommandSpecs COMMANDS = new CommandSpecs(HaproxyMain.class, "+common");
    static final String PROGRAM = "registry-haproxy";

    private interface Action {
        /** Runs the command and returns its exit code. */
        int run(Flags flags) throws IOException, InterruptedException;
    }

    private static final Map<String, Action> ACTIONS = Map.of(
            "run", RunCommand::run,
            "dry-run", DryRunCommand::run,
            "check", CheckCommand::run,
            "reload", ReloadCommand::run,
            "status", StatusCommand::run);

    private static final Map<String, String> ALIASES = Map.of("dry", "dry-run");

    private HaproxyMain() {}

    public static void main(String[] args) {
        String command = args.length == 0 ? "" : args[0];
        if ((command.equals("status") || command.equals("reload"))
                && !String.join(" ", args).contains("-log-level")) {
            disableLogging();
        }
        HostEnvironment.setProcessName(HaproxyMain.class);
        if (command.equals("run")) {
            // Disable the JVM's DNS cache, which could hide a changed record for longer than resolve_interval.
            Security.setProperty("networkaddress.cache.ttl", "0");
            Security.setProperty("networkaddress.cache.negative.ttl", "0");
            AsyncLogStream.replaceStandardOutputs(lines -> LoggerFactory.getLogger(HaproxyMain.class)
                    .warn("dropped log lines because the output was blocked: count={}", lines));
        } else {
            StandardOutput.install();
        }
        int code = execute(args);
        Optional<String> outputError = StandardOutput.errorOf(System.out);
        outputError.ifPresent(System.err::println);
        System.exit(code == 0 && outputError.isPresent() ? ExitCode.FAILURE : code);
    }

    /**
     * Saves the cost of starting Logback, for commands that would only repeat the controller's warnings. Has no effect
     * after the first logger has been created.
     */
    static void disableLogging() {
        System.setProperty(Reporter.SLF4J_INTERNAL_VERBOSITY_KEY, "WARN");
        System.setProperty(LoggerFactory.PROVIDER_PROPERTY_KEY, NOP_FallbackServiceProvider.class.getName());
    }

    public static int execute(String... args) {
        String name = args.length == 0 ? "" : args[0];
        name = ALIASES.getOrDefault(name, name);
        Action action = ACTIONS.get(name);
        if (action == null) {
            boolean helpRequested = List.of("-h", "-help", "--help").contains(name);
            if (!helpRequested && !name.isEmpty()) {
                System.err.println(COMMANDS.unknownCommand(PROGRAM, "", name));
                return ExitCode.USAGE;
            }
            (helpRequested ? System.out : System.err)
                    .printf(
                            "Usage: %s <command> [options]%n%nAvailable commands are:%n%s%n",
                            PROGRAM, COMMANDS.summaries(COMMANDS.names()));
            return helpRequested ? 0 : ExitCode.USAGE;
        }
        try {
            Flags flags = COMMANDS.flags(name);
            if (!flags.parse(List.of(args).subList(1, args.length), Flags.Trailing.ALL)) {
                System.out.println(COMMANDS.usage(PROGRAM, name));
                return 0;
            }
            if (!flags.arguments().isEmpty()) {
                System.err.println("Unexpected argument: " + flags.arguments().getFirst());
                System.err.println(COMMANDS.shortUsage(PROGRAM, name));
                return ExitCode.USAGE;
            }
            return action.run(flags);
        } catch (Flags.UsageException e) {
            System.err.println(COMMANDS.flagError(PROGRAM, name, e));
            return ExitCode.USAGE;
        } catch (IOException | InterruptedException | RuntimeException e) {
            System.err.println(DurableFiles.explain(e));
            return e instanceof InvalidConfigException ? ExitCode.USAGE : ExitCode.FAILURE;
        }
    }
}
