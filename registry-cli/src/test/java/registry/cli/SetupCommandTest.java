package registry.cli;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFileAttributes;
import java.nio.file.attribute.PosixFilePermissions;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Base64;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.TreeMap;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import registry.agent.config.AgentConfig;
import registry.agent.config.ConfigLoader;
import registry.agent.config.ConfigSources;
import registry.agent.config.LoadedConfig;
import registry.cli.CommandLine.Result;
import registry.common.acl.DefaultPolicy;

/** Runs {@code registry setup}, and loads the files that it writes with the agent's loader. */
class SetupCommandTest {
    private static final long SEED = Long.getLong("registry.seed", 1);
    private static final String KEY = "pUqJrVyVRj5jsiYEkM/tFQYfWyJIv4s3XkvDwy7Cu5s=";
    private static final String WEB = "{\"service\": {\"name\": \"web\", \"port\": 80}}";
    private static final List<String> ADDRESSES =
            List.of("10.0.0.1", "10.0.0.2:8311", "s3.example.org", "fd00::4", "[fd00::5]:8301");

    /** The values of {@code -bind}, each with the address that the agent must advertise. */
    private static final List<Map.Entry<String, String>> BINDS = List.of(
            Map.entry("10.0.0.9", "10.0.0.9"),
            Map.entry("fd00::9", "fd00::9"),
            Map.entry("{{ GetAllInterfaces | include \"network\" \"127.0.0.1/32\" | attr \"address\" }}", "127.0.0.1"));

    /** The pattern with which the launcher script recognizes the configuration of a server. */
    private static final Pattern LAUNCHER_SERVER = Pattern.compile("server\"?\\s*[=:]\\s*true");

    private enum KeySource {
        NONE,
        ARGUMENT,
        FILE,
        STDIN
    }

    /** The kinds of {@code 00-setup.hcl} that the command did not write. */
    private enum ForeignFile {
        EMPTY,
        BINARY,
        OTHER_SETTINGS,
        EDITED,
        SYMLINK,
        DANGLING_SYMLINK
    }

    private record Node(boolean isServer, List<String> servers, boolean hasAcls, String datacenter) {}

    private final Random random = new Random(SEED);

    @TempDir
    private Path root;

    @AutoClose
    private CommandLine line;

    @BeforeEach
    void start() throws IOException {
        line = new CommandLine();
    }

    /** Tries every role, server count, key source and ACL choice, with random other values. */
    @Test
    @Tag("verify")
    void everyCombinationOfOptionsYieldsProductionConfiguration() throws IOException {
        for (boolean isServer : List.of(true, false)) {
            for (int count = 0; count <= ADDRESSES.size(); count++) {
                for (KeySource source : KeySource.values()) {
                    for (boolean hasAcls : List.of(true, false)) {
                        var servers = new ArrayList<>(ADDRESSES);
                        Collections.shuffle(servers, random);
                        String datacenter = pick(List.of("dc1", "eu-west_2"));
                        check(new Node(isServer, servers.subList(0, count), hasAcls, datacenter), source);
                    }
                }
            }
        }
        assertThat(line.requests()).isEmpty();
    }

    private void check(Node node, KeySource source) throws IOException {
        Path directory = Files.createTempDirectory(root, "node").resolve("consul.d");
        if (random.nextBoolean()) {
            Files.writeString(Files.createDirectory(directory).resolve("web.json"), WEB);
        }
        var bytes = new byte[pick(List.of(16, 24, 32))];
        random.nextBytes(bytes);
        String givenKey = Base64.getEncoder().encodeToString(bytes);
        Map.Entry<String, String> bind = pick(BINDS);
        List<String> args = arguments(node, source, givenKey);
        args.add("-bind=" + bind.getKey());
        Collections.shuffle(args, random);
        String input = givenKey + "\n";
        String context = "seed %d: %s".formatted(SEED, args);

        Map<Path, String> before = contents(directory);
        Result first = setup(directory, input, args);
        int count = node.servers.size();
        boolean createsKey = source == KeySource.NONE;
        if ((!node.isServer && count == 0) || (createsKey && (!node.isServer || count == 1))) {
            assertThat(first.code()).as(context).isEqualTo(1);
            assertThat(contents(directory)).as(context).isEqualTo(before);
            return;
        }
        assertThat(first.code()).as("%s: %s", context, first.err()).isZero();
        String key = createsKey ? keyIn(directory) : givenKey;
        assertConfigures(directory, node, key, bind.getValue());
        assertThat(contents(directory)).hasSize(before.size() + 1).containsAllEntriesOf(before);
        assertThat(first.out().contains("acl bootstrap")).isEqualTo(createsKey && node.hasAcls);
        assertThat(first.out()).doesNotContain("global-management", "SECRET_ID");
        if (createsKey && !(count == 0 && bind.getValue().equals("127.0.0.1"))) {
            List<String> servers = count == 0 ? List.of(bind.getValue()) : node.servers;
            assertPrintedCommandsJoin(first.out(), node, servers, key);
        } else {
            assertThat(first.out() + first.err()).as(context).doesNotContain(key);
        }

        Map<Path, String> written = contents(directory);
        for (String force : List.of("-force=false", "-force")) {
            Result again = setup(directory, input, with(args, force));
            assertThat(again.code()).as(context).isZero();
            assertThat(again.out().lines().skip(1))
                    .containsExactlyElementsOf(first.out().lines().skip(1).toList());
            assertThat(contents(directory)).as(context).isEqualTo(written);
        }

        Path elsewhere = replaceWith(pick(List.of(ForeignFile.values())), directory);
        Map<Path, String> foreign = contents(directory);
        Map<Path, String> linked = contents(elsewhere);
        Result rejected = setup(directory, input, args);
        assertThat(rejected.code()).as(context).isEqualTo(1);
        assertThat(rejected.err()).contains("00-setup.hcl", "-force");
        assertThat(contents(directory)).as(context).isEqualTo(foreign);
        assertThat(setup(directory, input, with(args, "-force")).code())
                .as(context)
                .isZero();
        assertConfigures(directory, node, createsKey ? keyIn(directory) : key, bind.getValue());
        assertThat(contents(elsewhere)).isEqualTo(linked);
    }

    private List<String> arguments(Node node, KeySource source, String key) throws IOException {
        var args = new ArrayList<>(List.of(node.isServer ? "-server" : "-client"));
        if (!node.servers.isEmpty()) {
            args.add("-join=" + String.join(pick(List.of(",", ", ")), node.servers));
        }
        args.add(node.hasAcls ? "-acl" : "-acl=false");
        if (!node.datacenter.equals("dc1")) {
            args.add("-datacenter=" + node.datacenter);
        }
        switch (source) {
            case NONE -> {}
            case ARGUMENT -> args.add("-encrypt=" + key);
            case FILE -> args.add("-encrypt=@" + Files.writeString(root.resolve("key"), key + "\n"));
            case STDIN -> args.add("-encrypt=-");
        }
        return args;
    }

    private static void assertConfigures(Path directory, Node node, String key, String address) throws IOException {
        LoadedConfig loaded = load(directory);
        AgentConfig config = loaded.config();
        int count = node.servers.size();
        assertThat(loaded.errors()).isEmpty();
        assertThat(loaded.warnings()).allMatch(warning -> warning.matches(".*an even number.*|Node name.*"));
        assertThat(config.node().server()).isEqualTo(node.isServer);
        assertThat(config.node().datacenter()).isEqualTo(node.datacenter);
        assertThat(config.server().bootstrapExpect()).isEqualTo(!node.isServer || count == 1 ? 0 : Math.max(1, count));
        assertThat(config.addresses().advertise()).isEqualTo(address);
        assertThat(config.gossip().retryJoin()).isEqualTo(node.servers);
        assertThat(keyIn(directory)).isEqualTo(key).hasSizeGreaterThanOrEqualTo(24);
        assertThat(config.gossip().security().verifyIncoming()).isTrue();
        assertThat(config.process().leaveOnTerminate()).isFalse();
        assertThat(config.ui().enabled()).isTrue();
        assertThat(config.http().addresses()).containsExactly("127.0.0.1");
        assertThat(config.dns().addresses()).containsExactly("127.0.0.1");
        assertThat(config.acl().server().enabled()).isEqualTo(node.hasAcls);
        assertThat(config.acl().server().defaultPolicy())
                .isEqualTo(node.hasAcls ? DefaultPolicy.DENY : DefaultPolicy.ALLOW);
        assertThat(config.acl().tokens().persist()).isEqualTo(node.hasAcls);
        if (node.isServer) {
            assertThat(config.snapshotAgent().interval()).isEqualTo(Duration.ofHours(1));
            assertThat(config.snapshotAgent().path().startsWith(config.node().dataDir()))
                    .isFalse();
        }

        Path file = directory.resolve("00-setup.hcl");
        assertThat(LAUNCHER_SERVER.matcher(Files.readString(file)).find()).isEqualTo(node.isServer);
        PosixFileAttributes attributes = attributes(file);
        assertThat(PosixFilePermissions.toString(attributes.permissions()))
                .isEqualTo(attributes.group().getName().equals("registry") ? "rw-r-----" : "rw-------");
    }

    private void assertPrintedCommandsJoin(String output, Node first, List<String> servers, String key)
            throws IOException {
        List<String> commands = output.lines()
                .filter(each -> each.startsWith("    registry setup "))
                .toList();
        assertThat(commands).hasSize(2).noneMatch(command -> command.contains(key));
        assertThat(output.lines()).contains("    " + key);
        for (boolean isServer : List.of(true, false)) {
            String command = commands.get(isServer ? 0 : 1).strip();
            assertThat(command.replaceAll("'[^']*'", ""))
                    .as("the unquoted part of the command")
                    .matches("[\\w =,.:+/-]+");
            assertThat(command).contains(" -bind=ADDRESS ");
            String typed = command.replace("ADDRESS", "10.0.0.8").replace("'", "");
            List<String> args = Stream.of(typed.split(" ")).skip(2).toList();
            Path directory = Files.createTempDirectory(root, "other");
            assertThat(setup(directory, key + "\n", args).code()).isZero();
            var other = new Node(isServer, servers, first.hasAcls, first.datacenter);
            assertConfigures(directory, other, key, "10.0.0.8");
        }
    }

    /** Replaces {@code 00-setup.hcl}. Returns the directory into which a symlink points. */
    private Path replaceWith(ForeignFile kind, Path directory) throws IOException {
        Path file = directory.resolve("00-setup.hcl");
        Path elsewhere = Files.createTempDirectory(root, "elsewhere");
        Path target = elsewhere.resolve("target");
        String generated = Files.readString(file);
        Files.delete(file);
        switch (kind) {
            case EMPTY -> Files.createFile(file);
            case BINARY -> Files.write(file, new byte[] {(byte) 0xff, 0, '"'});
            case OTHER_SETTINGS -> Files.writeString(file, "log_level = \"debug\"");
            case EDITED -> Files.writeString(file, generated + "service { name = \"db\" }");
            case SYMLINK -> Files.createSymbolicLink(file, Files.writeString(target, "ui = true"));
            case DANGLING_SYMLINK -> Files.createSymbolicLink(file, target);
        }
        return elsewhere;
    }

    @Test
    void createsDifferentKeyForEachClusterAndKeepsItWhenReplacingFile() throws IOException {
        List<String> args = List.of("-server", "-acl", "-bind=10.0.0.1");
        Path other = root.resolve("other");
        setup(root, "", args);
        setup(other, "", args);
        String key = keyIn(root);
        assertThat(key).hasSize(44).isNotEqualTo(keyIn(other));

        Path file = root.resolve("00-setup.hcl");
        Files.writeString(file, Files.readString(file) + "syntax error {");
        assertThat(setup(root, "", with(args, "-force")).code()).isZero();
        assertThat(keyIn(root)).isEqualTo(key);
    }

    @Test
    void keepsDataAndSnapshotsAtChosenPath() {
        setup(root, "", List.of("-server", "-acl", "-bind=10.0.0.1", "-data-dir=my data/"));

        AgentConfig config = load(root).config();
        assertThat(config.node().dataDir()).isEqualTo(Path.of("my data").toAbsolutePath());
        assertThat(config.snapshotAgent().path())
                .isEqualTo(Path.of("my data-snapshots").toAbsolutePath());
    }

    @Test
    void usesDefaultDataDirOnlyIfUserCanWriteIt() {
        Path dataDir = Path.of("/var/lib/registry");
        String[] args = {"setup", "-server", "-acl", "-bind=10.0.0.1", "-config-dir=" + root};

        Result result = line.run(args);

        if (Files.isWritable(Files.exists(dataDir) ? dataDir : dataDir.getParent())) {
            assertThat(load(root).config().node().dataDir()).isEqualTo(dataDir);
        } else {
            assertThat(result.err()).contains("-data-dir");
            assertThat(root).isEmptyDirectory();
            setup(root, "", List.of(args).subList(1, args.length));
        }
        assertThat(line.run(args).out()).contains("is unchanged");
    }

    @Test
    void concurrentRunsSucceedOnlyWithTheKeyInTheFile() throws Exception {
        List<String> args = List.of("-server", "-acl", "-bind=10.0.0.1");
        try (var other = new CommandLine();
                var executor = Executors.newVirtualThreadPerTaskExecutor()) {
            for (int i = 0; i < 10; i++) {
                Path directory = Files.createTempDirectory(root, "node");
                Future<Result> concurrent = executor.submit(() -> setup(other, directory, "", args));

                List<Result> results = List.of(setup(directory, "", args), concurrent.get());

                assertThat(results)
                        .filteredOn(result -> result.code() == 0)
                        .isNotEmpty()
                        .allMatch(result -> result.out().contains(keyIn(directory)));
                assertThat(contents(directory)).hasSize(1);
            }
        }
    }

    @Test
    void recordsPrivateAddressOnlyIfHostHasExactlyOne() {
        List<String> addresses = ConfigLoader.privateAddresses();
        Result result = setup(root, "", List.of("-server", "-acl"));
        if (addresses.size() == 1) {
            assertThat(load(root).config().addresses().bind()).isEqualTo(addresses.getFirst());
            assertThat(result.out()).contains("registry setup -client").doesNotContain("-bind");
        } else {
            assertThat(result.err()).contains("Set -bind", String.join(", ", addresses));
        }
    }

    @ParameterizedTest
    @CsvSource(delimiter = '|', textBlock = """
                    -acl | | Specify either -server or -client.
                    -server -client | | Specify either -server or -client.
                    -server -join=a b | | Separate the addresses in -join with commas.
                    -server -join=a,,b | | Invalid -join address ""
                    -server -join=a,$(id) | | Invalid -join address "$(id)"
                    -server -join=a,b -join=a | | Invalid -join "a,b,a": list each server once.
                    -server -encrypt= | | the key is empty
                    -server -encrypt=- | | the key is empty
                    -server -encrypt=c2hvcnQ= | | key size must be 16, 24 or 32 bytes
                    -server -encrypt=@missing | | open missing: no such file or directory
                    -server -config-dir= | | Invalid -config-dir: the path is empty
                    -server -data-dir= | | Invalid -data-dir: the path is empty
                    -server -bind=eth0 | | "eth0" is not an IP address
                    -server -datacenter=a"b | | received: "a"b"
                    -server -force | {"data_dir": "/opt/consul"} | other.json already configures an agent: it sets data_dir.
                    -server -force | {"Server": false} | other.json already configures an agent: it sets server.
                    -server | {"service": | other.json: unexpected end of JSON input
                    """)
    void invalidInputIsReportedAndWritesNothing(String args, String otherFile, String error) throws IOException {
        if (otherFile != null) {
            Files.writeString(root.resolve("other.json"), otherFile);
        }
        Map<Path, String> before = contents(root);

        Result result = setup(root, "", List.of(("-acl -bind=10.0.0.1 " + args).split(" ")));

        assertThat(result.code()).isEqualTo(1);
        assertThat(result.err()).contains(error);
        assertThat(contents(root)).isEqualTo(before);
    }

    @ParameterizedTest
    @CsvSource({"-server", "-client"})
    void requiresExplicitAclChoice(String role) {
        Result result = setup(root, KEY, List.of(role, "-join=a", "-bind=10.0.0.1", "-encrypt=-"));

        assertThat(result.code()).isEqualTo(1);
        assertThat(result.err()).contains("-acl=false");
        assertThat(root).isEmptyDirectory();
    }

    @Test
    void keepsEditedCommentsAndOverridesInOtherFiles() throws IOException {
        List<String> args = List.of("-client", "-acl", "-join=a", "-bind=10.0.0.1", "-encrypt=" + KEY);
        setup(root, "", args);
        Path file = root.resolve("00-setup.hcl");
        Files.writeString(file, "# Rack 4\n" + Files.readString(file));
        Files.writeString(root.resolve("10-data.hcl"), "data_dir = \"/srv/registry\"");
        Map<Path, String> before = contents(root);

        assertThat(setup(root, "", args).out()).contains("is unchanged");
        assertThat(contents(root)).isEqualTo(before);
        assertThat(load(root).config().node().dataDir()).hasToString("/srv/registry");
    }

    @ParameterizedTest
    @CsvSource({"10-site.hcl, true", "00-early.hcl, false"})
    void reportsSettingsThatAgentWillUse(String otherFile, boolean overrides) throws IOException {
        Files.writeString(root.resolve(otherFile), """
                bind_addr = "10.0.0.2" datacenter = "east" acl { enabled = false }
                """);

        Result result = setup(root, "", List.of("-server", "-acl", "-bind=10.0.0.1"));

        String address = overrides ? "10.0.0.2" : "10.0.0.1";
        assertThat(load(root).config().addresses().advertise()).isEqualTo(address);
        assertThat(result.out())
                .contains("a server at " + address)
                .contains((overrides ? "-client -acl=false -datacenter=east" : "-client -acl") + " -join=" + address);
        assertThat(result.err().contains("overrides bind_addr, datacenter, acl.enabled"))
                .isEqualTo(overrides);
    }

    @Test
    void agentWithoutSettingsFailsWithOneLineThatNamesSetup() throws IOException {
        Files.writeString(root.resolve("web.json"), WEB);

        Result result = line.run("agent", "-config-dir=" + root);

        assertThat(result.code()).isEqualTo(78);
        assertThat(result.err().lines()).singleElement().asString().contains("registry setup");
    }

    private Result setup(Path directory, String input, List<String> args) {
        return setup(line, directory, input, args);
    }

    private static Result setup(CommandLine line, Path directory, String input, List<String> args) {
        var common = Stream.of("setup", "-config-dir=" + directory, "-data-dir=/var/lib/registry");
        return line.runWith(input, Stream.concat(common, args.stream()).toArray(String[]::new));
    }

    private static List<String> with(List<String> args, String extra) {
        return Stream.concat(args.stream(), Stream.of(extra)).toList();
    }

    private static LoadedConfig load(Path directory) {
        return ConfigLoader.load(ConfigSources.files(List.of(directory.toString()), ""));
    }

    private static String keyIn(Path directory) {
        return load(directory).settings().path("encrypt").asString();
    }

    /** Describes each file in a directory, so that any replacement or write is noticed. */
    private static Map<Path, String> contents(Path directory) throws IOException {
        var contents = new TreeMap<Path, String>();
        if (Files.exists(directory)) {
            try (Stream<Path> files = Files.list(directory)) {
                for (Path file : files.toList()) {
                    PosixFileAttributes each = attributes(file);
                    contents.put(
                            file,
                            "%s %s %d %s"
                                    .formatted(
                                            each.fileKey(),
                                            each.lastModifiedTime(),
                                            each.size(),
                                            PosixFilePermissions.toString(each.permissions())));
                }
            }
        }
        return contents;
    }

    private static PosixFileAttributes attributes(Path file) throws IOException {
        return Files.readAttributes(file, PosixFileAttributes.class, LinkOption.NOFOLLOW_LINKS);
    }

    private <T> T pick(List<T> choices) {
        return choices.get(random.nextInt(choices.size()));
    }
}
