package registry.cli;

import java.io.BufferedOutputStream;
import java.io.IOException;
import java.io.PrintStream;
import java.nio.charset.StandardCharsets;
import java.nio.file.InvalidPathException;
import java.nio.file.Path;
import java.security.GeneralSecurityException;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.function.Function;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import registry.agent.config.AgentFlags;
import registry.agent.config.ConfigException;
import registry.agent.log.AgentLog;
import registry.api.json.Json;
import registry.cli.acl.AclCommands;
import registry.cli.acl.AclKind;
import registry.cli.acl.AuthMethodCommands;
import registry.cli.acl.TemplatedPolicies;
import registry.cli.agent.AgentCommand;
import registry.cli.agent.DebugCommand;
import registry.cli.agent.LocalAgentCommands;
import registry.cli.agent.ValidateCommand;
import registry.cli.agent.VersionCommand;
import registry.cli.catalog.CatalogCommands;
import registry.cli.catalog.ServiceListCommand;
import registry.cli.catalog.ServicesCommands;
import registry.cli.client.AgentConnection;
import registry.cli.cluster.KeyringCommands;
import registry.cli.cluster.MemberCommands;
import registry.cli.cluster.OperatorCommands;
import registry.cli.cluster.SnapshotCommands;
import registry.cli.health.HealthCommands;
import registry.cli.kv.KvCommands;
import registry.cli.kv.SessionCommands;
import registry.cli.lock.LockCommand;
import registry.cli.setup.SetupCommand;
import registry.cli.terminal.CommandException;
import registry.cli.terminal.Terminal;
import registry.cli.testcluster.TestClusterCommand;
import registry.cli.tls.TlsCommands;
import registry.cli.watch.WatchCommand;
import registry.common.cli.CommandSpecs;
import registry.common.cli.Flags;
import registry.common.cli.StandardOutput;
import registry.common.client.UrlQuery;
import registry.common.os.AsyncLogStream;
import registry.common.os.DurableFiles;
import registry.common.os.HostEnvironment;
import registry.common.task.SchedulerThreads;

/** The entry point of {@code registry}: finds the subcommand and passes its arguments to it. */
public final class Main {
    private static final int NO_SUCH_COMMAND = 127;
    private static final int PIPE_CAPACITY_BYTES = 64 << 10;
    private static final Set<String> HELP = Set.of("-h", "-help", "--help");
    private static final Set<String> VERSION = Set.of("-v", "-version", "--version");

    /**
     * The commands that also accept flags after their positional arguments. This is safe because their arguments cannot
     * be mistaken for flags.
     */
    private static final Pattern TRAILING_FLAG_COMMANDS = Pattern.compile(
            "acl check|catalog .*|checks history|dismiss|kv get|members|services list|snapshot inspect|status|validate|why");

    /** The commands that fail if they get an argument. Consul's other commands without arguments ignore them. */
    private static final Pattern NO_ARGUMENT_COMMANDS = Pattern.compile("catalog .*|debug|login|logout|test-cluster");

    /** The commands whose arguments are the command line of another program. */
    private static final Set<String> CHILD_COMMANDS = Set.of("exec", "lock", "watch");

    // These lists define the sections of the top-level help. All other commands are listed under "Operate the cluster".
    private static final List<String> INSPECT_COMMANDS =
            List.of("catalog", "checks", "info", "members", "monitor", "status", "why");
    private static final List<String> DATA_COMMANDS =
            List.of("event", "kv", "lock", "maint", "services", "session", "watch");
    private static final List<String> COMPATIBILITY_COMMANDS =
            List.of("config", "connect", "exec", "intention", "login", "logout");

    static final CommandSpecs COMMANDS = new CommandSpecs(Main.class, "+agent").with("+settings", AgentFlags::options);

    /**
     * The implementation of a command. A command that returns normally exits with code 0. To report a failure, the
     * command throws an exception.
     */
    interface Action {
        void run(Flags flags, Terminal terminal, AgentConnection agent)
                throws IOException, GeneralSecurityException, InterruptedException;
    }

    /** The implementation of each command in {@code commands.txt}, by name. */
    static final Map<String, Action> ACTIONS = new HashMap<>();

    static {
        var tls = new TlsCommands(Path.of(""));
        for (AclKind kind : AclKind.values()) {
            ACTIONS.put("acl " + kind + " create", kind::create);
            ACTIONS.put("acl " + kind + " delete", kind::delete);
            ACTIONS.put("acl " + kind + " list", kind::list);
            ACTIONS.put("acl " + kind + " read", kind::read);
            ACTIONS.put("acl " + kind + " update", kind::update);
        }
        ACTIONS.put("acl auth-method create", AuthMethodCommands::createMethod);
        ACTIONS.put("acl auth-method delete", AuthMethodCommands::deleteMethod);
        ACTIONS.put("acl auth-method list", AuthMethodCommands::listMethods);
        ACTIONS.put("acl auth-method read", AuthMethodCommands::readMethod);
        ACTIONS.put("acl auth-method update", AuthMethodCommands::updateMethod);
        ACTIONS.put("acl binding-rule create", AuthMethodCommands::createRule);
        ACTIONS.put("acl binding-rule delete", AuthMethodCommands::deleteRule);
        ACTIONS.put("acl binding-rule list", AuthMethodCommands::listRules);
        ACTIONS.put("acl binding-rule read", AuthMethodCommands::readRule);
        ACTIONS.put("acl binding-rule update", AuthMethodCommands::updateRule);
        ACTIONS.put("acl bootstrap", AclCommands::bootstrap);
        ACTIONS.put("acl check", AclCommands::check);
        ACTIONS.put("acl denials", AclCommands::denials);
        ACTIONS.put("acl replication", AclCommands::replication);
        ACTIONS.put("acl set-agent-token", AclCommands::setAgentToken);
        ACTIONS.put("acl templated-policy list", TemplatedPolicies::list);
        ACTIONS.put("acl templated-policy preview", TemplatedPolicies::preview);
        ACTIONS.put("acl templated-policy read", TemplatedPolicies::read);
        ACTIONS.put("acl token clone", AclCommands::cloneToken);
        ACTIONS.put("agent", AgentCommand::run);
        ACTIONS.put("catalog datacenters", CatalogCommands::datacenters);
        ACTIONS.put("catalog nodes", CatalogCommands::listNodes);
        ACTIONS.put("catalog services", CatalogCommands::listServices);
        ACTIONS.put("checks history", HealthCommands::history);
        ACTIONS.put("config list", unsupportedList("Error listing config entries", Main::configEntriesPath));
        ACTIONS.put("completion", (flags, terminal, _) -> CompletionCommand.run(COMMANDS, flags, terminal));
        ACTIONS.put("debug", DebugCommand::run);
        ACTIONS.put("dismiss", HealthCommands::dismiss);
        ACTIONS.put("event", MemberCommands::event);
        ACTIONS.put("exec", MemberCommands::exec);
        ACTIONS.put("force-leave", MemberCommands::forceLeave);
        ACTIONS.put("import", SnapshotCommands::importAll);
        ACTIONS.put("info", LocalAgentCommands::info);
        ACTIONS.put(
                "intention list",
                unsupportedList("Failed to retrieve the intentions list", _ -> "/v1/connect/intentions"));
        ACTIONS.put("join", MemberCommands::join);
        ACTIONS.put("keygen", KeyringCommands::keygen);
        ACTIONS.put("keyring", KeyringCommands::run);
        ACTIONS.put("kv delete", KvCommands::remove);
        ACTIONS.put("kv export", backup(KvCommands::export));
        ACTIONS.put("kv get", backup(KvCommands::read));
        ACTIONS.put("kv import", KvCommands::importEntries);
        ACTIONS.put("kv put", KvCommands::write);
        ACTIONS.put("leave", MemberCommands::leave);
        ACTIONS.put("lock", LockCommand::run);
        ACTIONS.put("login", AuthMethodCommands::login);
        ACTIONS.put("logout", AuthMethodCommands::logout);
        ACTIONS.put("maint", LocalAgentCommands::maintain);
        ACTIONS.put("members", MemberCommands::list);
        ACTIONS.put("monitor", LocalAgentCommands::monitor);
        ACTIONS.put("operator autopilot get-config", OperatorCommands::autopilotConfig);
        ACTIONS.put("operator autopilot set-config", OperatorCommands::changeAutopilot);
        ACTIONS.put("operator autopilot state", OperatorCommands::autopilotState);
        ACTIONS.put("operator raft list-peers", OperatorCommands::listPeers);
        ACTIONS.put("operator raft remove-peer", OperatorCommands::removeRaftPeer);
        ACTIONS.put("operator raft transfer-leader", OperatorCommands::transferLeader);
        ACTIONS.put("operator usage instances", OperatorCommands::usage);
        ACTIONS.put("reload", LocalAgentCommands::reload);
        ACTIONS.put("services deregister", ServicesCommands::deregister);
        ACTIONS.put("services list", ServiceListCommand::run);
        ACTIONS.put("services register", ServicesCommands::register);
        ACTIONS.put("session destroy", SessionCommands::destroy);
        ACTIONS.put("session list", SessionCommands::list);
        ACTIONS.put("setup", SetupCommand::run);
        ACTIONS.put("snapshot decode", backup(SnapshotCommands::decode));
        ACTIONS.put("snapshot inspect", SnapshotCommands::inspect);
        ACTIONS.put("snapshot restore", SnapshotCommands::restore);
        ACTIONS.put("snapshot save", SnapshotCommands::save);
        ACTIONS.put("status", HealthCommands::status);
        ACTIONS.put("test-cluster", TestClusterCommand::run);
        ACTIONS.put("tls ca create", tls::createCa);
        ACTIONS.put("tls cert create", tls::issue);
        ACTIONS.put("validate", (flags, terminal, _) -> ValidateCommand.run(flags, terminal, COMMANDS.flags("agent")));
        ACTIONS.put("version", VersionCommand::run);
        ACTIONS.put("watch", WatchCommand::run);
        ACTIONS.put("why", HealthCommands::why);
    }

    /**
     * Returns the action for a command whose output may be a backup, and which therefore also fails if the reader of a
     * pipe has exited early. Output that fits in the pipe is written in one call, so that {@code head} does not make
     * the command fail at random.
     */
    private static Action backup(Action action) {
        return (flags, terminal, agent) -> {
            var buffer = new BufferedOutputStream(terminal.out(), PIPE_CAPACITY_BYTES);
            var out = new PrintStream(buffer, false, StandardCharsets.UTF_8) {
                @Override
                public void flush() {}
            };
            try {
                action.run(flags, terminal.withOut(out), agent);
            } finally {
                buffer.flush();
            }
            if (terminal.out().checkError()) {
                throw CommandException.silentExit(1);
            }
        };
    }

    /**
     * Returns the action for a command whose Consul feature is not supported. The action still sends the command's API
     * request, so that the user sees the agent's error. If the request succeeds, the action prints the returned
     * entries.
     */
    private static Action unsupportedList(String errorPrefix, Function<Flags, String> path) {
        return (flags, terminal, agent) -> {
            byte[] body = agent.call(errorPrefix, "GET", path.apply(flags), new UrlQuery())
                    .body();
            if (body.length > 0 && flags.isJson()) {
                terminal.printJson(Json.tree(body));
            } else if (body.length > 0) {
                Json.tree(body)
                        .forEach(entry -> terminal.println(entry.path("Name").asString("")));
            }
        };
    }

    private static String configEntriesPath(Flags flags) {
        if (flags.get("kind").isEmpty()) {
            throw new CommandException("Missing required '-kind' flag");
        }
        return UrlQuery.path("/v1/config/", flags.get("kind"));
    }

    private final Terminal terminal;
    private final String program;

    /**
     * Creates the CLI.
     *
     * @param program the name shown in help texts. It is "consul" if the CLI was invoked through a symlink with that
     *     name.
     */
    Main(Terminal terminal, String program) {
        this.terminal = terminal;
        this.program = program;
    }

    public static void main(String[] args) {
        HostEnvironment.setProcessName(Main.class);
        if (isAgent(args)) {
            if (Runtime.getRuntime().availableProcessors() == 1) {
                // With a single carrier thread, compressing a large response would block all other virtual threads.
                System.setProperty("jdk.virtualThreadScheduler.parallelism", "2");
            }
            AsyncLogStream.replaceStandardOutputs(AgentLog::logDroppedLines);
            SchedulerThreads.start();
        } else {
            StandardOutput.install();
        }
        int code = run(args);
        // System.exit opens every jar to search for a logger. Returning is cheaper, and also runs the shutdown hooks.
        if (code != 0 || hasOtherNonDaemonThread()) {
            System.exit(code);
        }
    }

    private static boolean hasOtherNonDaemonThread() {
        for (Thread thread : Thread.getAllStackTraces().keySet()) {
            if (!thread.isDaemon() && !thread.equals(Thread.currentThread())) {
                return true;
            }
        }
        return false;
    }

    private static boolean isAgent(String[] args) {
        return args.length > 0 && args[0].equals("agent");
    }

    /** Runs a command using this process's standard streams and environment, and returns the exit code. */
    static int run(String[] args) {
        // The launcher script sets these properties.
        var terminal = new Terminal(
                System.in,
                System.out,
                System.err,
                System.getenv(),
                Boolean.getBoolean("registry.stdout.tty"),
                Boolean.getBoolean("registry.stderr.tty"));
        return new Main(terminal, System.getProperty("registry.command", "registry")).run(List.of(args));
    }

    /** Runs the subcommand named by {@code args} and returns the exit code. */
    int run(List<String> args) {
        int code = dispatch(args);
        Optional<String> outputError = StandardOutput.errorOf(terminal.out());
        outputError.ifPresent(terminal::printError);
        return code == 0 && outputError.isPresent() ? 1 : code;
    }

    private int dispatch(List<String> args) {
        String first = args.isEmpty() ? "" : args.getFirst();
        if (HELP.contains(first)) {
            return printHelp(args);
        }
        if (first.equals("help") && args.size() > 1) {
            List<String> words = args.subList(1, args.size());
            return ACTIONS.containsKey(String.join(" ", COMMANDS.commandPath(words)))
                    ? printHelp(words)
                    : dispatch(Stream.concat(words.stream(), Stream.of("-h")).toList());
        }
        if (VERSION.contains(first)) {
            return run("version", List.of());
        }
        if (first.matches("--?autocomplete-(un)?install")) {
            terminal.printError("Warning: %s has no effect: to set up completion, see \"%s completion -h\"."
                    .formatted(first, program));
            return 0;
        }
        if (first.startsWith("-")) {
            terminal.printError(
                    "Invalid flags before the subcommand. If these flags are for\nthe subcommand, please put them after the subcommand.\n\n"
                            + usageLine()
                            + "\n"
                            + CommandSpecs.helpHint(program));
            return 1;
        }
        Optional<String> unsupported = Unsupported.commandError(args);
        if (unsupported.isPresent()) {
            terminal.printError(unsupported.get());
            return 1;
        }
        List<String> path = COMMANDS.commandPath(args);
        // A real command still runs, because the completion script of another program may call it.
        if (path.isEmpty() && !terminal.variable("COMP_LINE").isEmpty()) {
            CompletionCommand.completeLine(COMMANDS, terminal);
            return 0;
        }
        if (path.isEmpty()) {
            terminal.printError(
                    first.isEmpty() || first.equals("help")
                            ? usage()
                            : usageLine() + "\n" + COMMANDS.unknownCommand(program, "", first));
            return NO_SUCH_COMMAND;
        }
        return run(String.join(" ", path), args.subList(path.size(), args.size()));
    }

    /**
     * Prints the help of the command that the arguments name, or else the general help. The entry point of Consul's
     * image uses the difference to recognize subcommands.
     */
    private int printHelp(List<String> args) {
        List<String> path = COMMANDS.commandPath(
                args.stream().filter(arg -> !HELP.contains(arg)).toList());
        terminal.println(path.isEmpty() ? usage() : COMMANDS.usage(program, String.join(" ", path)));
        return 0;
    }

    private int runGroup(String group, List<String> args) {
        String first = args.isEmpty() ? "" : args.getFirst();
        if (HELP.contains(first)) {
            return printHelp(
                    Stream.concat(Stream.of(group.split(" ")), args.stream()).toList());
        }
        // For a group that exists only for Consul compatibility, print the full help. It explains
        // why the subcommand is unavailable.
        if (first.isEmpty() || COMPATIBILITY_COMMANDS.contains(group)) {
            terminal.printError(COMMANDS.usage(program, group));
        } else {
            terminal.printError(
                    COMMANDS.usageLine(program, group) + "\n" + COMMANDS.unknownCommand(program, group, first));
        }
        return 1;
    }

    private int run(String name, List<String> args) {
        Action action = ACTIONS.get(name);
        if (action == null) {
            return runGroup(name, args);
        }
        Flags flags = COMMANDS.flags(name);
        try (var agent = new AgentConnection(flags, terminal)) {
            if (flags.parse(args, trailingFlags(name)) && !hasHelpFlag(name, args)) {
                // The agent's flags are checked together with its configuration files.
                if (!name.equals("agent") && !name.equals("validate")) {
                    Unsupported.checkFlags(flags, terminal);
                }
                if (NO_ARGUMENT_COMMANDS.matcher(name).matches()) {
                    flags.requireNoArguments();
                }
                action.run(flags, terminal, agent);
                warnOfIgnoredArguments(name, flags);
            } else {
                terminal.println(COMMANDS.usage(program, name));
            }
            return 0;
        } catch (Flags.UsageException e) {
            terminal.printError(COMMANDS.flagError(program, name, e));
            return 1;
        } catch (CommandException e) {
            if (!e.text().isEmpty()) {
                terminal.printError(e.text());
            }
            switch (e.usage()) {
                case NOT_SHOWN -> {}
                case WITH_MESSAGE ->
                    terminal.printError(
                            e.text().isEmpty()
                                    ? COMMANDS.usage(program, name)
                                    : "\n" + COMMANDS.shortUsage(program, name));
                case ON_STANDARD_OUTPUT -> terminal.println(COMMANDS.shortUsage(program, name));
            }
            return e.code();
        } catch (IOException | ConfigException | GeneralSecurityException | InvalidPathException e) {
            terminal.printError("Error: " + DurableFiles.explain(e));
            return 1;
        } catch (OutOfMemoryError e) {
            terminal.printError("Error: this command ran out of memory. If you ran a query, narrow it, for "
                    + "example with a longer prefix or a filter.");
            return 1;
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            return 1;
        }
    }

    /** Returns whether the arguments request help. As in Consul, the flag may also follow a positional argument. */
    private static boolean hasHelpFlag(String name, List<String> args) {
        return !CHILD_COMMANDS.contains(name)
                && args.stream().takeWhile(arg -> !arg.equals("--")).anyMatch(HELP::contains);
    }

    /** The warning does not quote the arguments, because they may include a flag with a secret. */
    private void warnOfIgnoredArguments(String name, Flags flags) {
        if (!COMMANDS.takesArguments(name)
                && !flags.arguments().isEmpty()
                && trailingFlags(name) == Flags.Trailing.NONE) {
            terminal.printError(
                    ("Warning: \"%s\" takes no arguments, so the first one and everything after it was ignored. "
                                    + "Quote values that contain spaces, and write a boolean as -flag=false.")
                            .formatted(name));
        }
    }

    static Flags.Trailing trailingFlags(String command) {
        if (command.equals("kv put")) {
            // A value may start with a dash, but "kv put KEY -token=SECRET" must not store a token.
            return Flags.Trailing.KNOWN;
        }
        return TRAILING_FLAG_COMMANDS.matcher(command).matches() ? Flags.Trailing.ALL : Flags.Trailing.NONE;
    }

    private String usageLine() {
        return "Usage: %s [--version] [--help] <command> [<args>]".formatted(program);
    }

    /** Returns the top-level commands by section title, with the most common commands first. */
    static Map<String, List<String>> sections() {
        List<String> operatorCommands = COMMANDS.subcommands("").stream()
                .filter(name -> Stream.of(INSPECT_COMMANDS, DATA_COMMANDS, COMPATIBILITY_COMMANDS)
                        .noneMatch(section -> section.contains(name)))
                .toList();
        var sections = new LinkedHashMap<String, List<String>>();
        sections.put("Inspect the cluster", INSPECT_COMMANDS);
        sections.put("Work with services and data", DATA_COMMANDS);
        sections.put("Operate the cluster", operatorCommands);
        sections.put("Accepted for compatibility with Consul scripts", COMPATIBILITY_COMMANDS);
        return sections;
    }

    private String usage() {
        var commands = new StringBuilder();
        sections().forEach((title, names) -> commands.append(section(title + ":", names)));
        return usageLine()
                + commands
                + "\n\nRun \"%s <command> -h\" for the options and examples of a command.".formatted(program);
    }

    private static String section(String title, List<String> names) {
        return "\n\n" + title + "\n" + COMMANDS.summaries(names);
    }
}
