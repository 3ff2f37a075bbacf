package registry.it.compatibility;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.function.IntSupplier;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.junit.jupiter.api.DynamicContainer;
import org.junit.jupiter.api.DynamicTest;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.TestFactory;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.api.parallel.Execution;
import org.junit.jupiter.api.parallel.ExecutionMode;
import registry.common.harness.CleanupReaper;
import registry.it.fixture.AgentPorts;
import registry.it.fixture.AgentProcess;
import registry.it.fixture.Certificates;
import registry.it.fixture.Launcher;
import registry.it.fixture.Ports;
import registry.testsupport.RequiresPrograms;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.ObjectMapper;

/**
 * Replays several hundred calls that were recorded from Consul 1.9.8, and compares the registry's responses with
 * Consul's. The comparison covers the status, headers, structure, values and index changes. The calls run once, in
 * order, and each is reported as a separate test.
 *
 * <p>A call may differ from Consul only if {@code allow.txt} lists it. To keep that file up to date, a listed call also
 * fails if it no longer differs. A call that is listed as {@code lags} passes either way, because its differences
 * depend on timing.
 */
@Execution(ExecutionMode.CONCURRENT)
@RequiresPrograms("python3")
final class ConformanceIT {
    private static final Path DATA = Path.of("conformance").toAbsolutePath();
    private static final List<String> GROUPS = List.of(
            "http",
            "status",
            "agent_self",
            "agent_service",
            "agent_check",
            "catalog",
            "health",
            "kv",
            "event",
            "query",
            "blocking",
            "session",
            "txn",
            "acl_off",
            "acl",
            "dns",
            "cli");

    /** The address of each agent in the cross-datacenter tests, keyed by node name. */
    private static final Map<String, String> DATACENTERS = Map.of(
            "dc1-s1", "127.0.41.1",
            "dc1-s2", "127.0.41.2",
            "dc1-s3", "127.0.41.3",
            "dc1-c1", "127.0.41.101",
            "dc1-c2", "127.0.41.102",
            "dc2-s1", "127.0.42.1",
            "dc2-c1", "127.0.42.101",
            "dc3-s1", "127.0.43.1");

    private static final Duration SCRIPT_TIMEOUT = Duration.ofMinutes(10);

    /**
     * A pattern that matches the differences caused by extra fields that Consul 1.9.8 does not return. These
     * differences are ignored. {@code Since} is specific to the registry, and the other fields come from later Consul
     * versions.
     */
    private static final Pattern ADDED_FIELDS = Pattern.compile("\\.(Since|consul-version|SecretID): unexpected \\(");

    private static final ObjectMapper JSON = new ObjectMapper();

    /** A recorded call and the differences between our response and Consul's. */
    private record Call(String group, int number, String title, List<String> differences) {
        String id() {
            return group + "#" + number;
        }
    }

    /** The route by which the calls reach the agent. */
    private enum Via {
        HTTP,
        /**
         * The requests go through a client agent that is connected to a single server. This route also replays the
         * blocking queries, which take twenty seconds.
         */
        CLIENT,
        HTTPS,
        UNIX,
        /** Cross-datacenter calls, which are sent to the agents of three datacenters. */
        WAN;

        /**
         * Returns the groups of calls to replay on this route. The HTTPS and Unix socket routes skip the DNS, CLI and
         * ACL calls, which the plain HTTP route already covers.
         */
        List<String> groups() {
            return switch (this) {
                case HTTP ->
                    GROUPS.stream().filter(group -> !group.equals("blocking")).toList();
                case CLIENT -> List.of("blocking", "kv", "query", "session", "txn");
                case HTTPS, UNIX ->
                    GROUPS.stream()
                            .filter(group -> !List.of("dns", "cli", "acl").contains(group))
                            .toList();
                case WAN ->
                    Stream.of("read", "block", "write", "query", "agent", "dns", "cli")
                            .map(group -> "wan_" + group)
                            .toList();
            };
        }
    }

    @Tag("core")
    @TestFactory
    Stream<DynamicContainer> matchesConsulOverHttp(@TempDir Path directory) throws Exception {
        return conformanceTests(directory, Via.HTTP);
    }

    @TestFactory
    Stream<DynamicContainer> matchesConsulThroughClientAgent(@TempDir Path directory) throws Exception {
        return conformanceTests(directory, Via.CLIENT);
    }

    @Tag("soak")
    @TestFactory
    Stream<DynamicContainer> matchesConsulOverTls(@TempDir Path directory) throws Exception {
        return conformanceTests(directory, Via.HTTPS);
    }

    @Tag("soak")
    @TestFactory
    Stream<DynamicContainer> matchesConsulOverUnixSocket(@TempDir Path directory) throws Exception {
        return conformanceTests(directory, Via.UNIX);
    }

    @Tag("soak")
    @TestFactory
    Stream<DynamicContainer> matchesConsulAcrossDatacenters(@TempDir Path directory) throws Exception {
        return conformanceTests(directory, Via.WAN);
    }

    private static Stream<DynamicContainer> conformanceTests(Path directory, Via via) throws Exception {
        Map<String, AllowedDifference> allowed = new TreeMap<>(AllowedDifference.read(DATA.resolve("allow.txt")));
        allowed.keySet().removeIf(call -> !via.groups().contains(call.split("#")[0]));
        Path responses = Files.createDirectory(directory.resolve("answers"));
        replay(responses, via);
        List<Call> calls = compare(responses, via);
        assertThat(calls).as("replayed calls").hasSizeGreaterThan(20);
        report(calls, allowed, via);
        assertThat(calls).as("calls listed in allow.txt").extracting(Call::id).containsAll(allowed.keySet());
        var byGroup = new LinkedHashMap<String, List<Call>>();
        calls.forEach(call -> byGroup.computeIfAbsent(call.group(), group -> new ArrayList<>())
                .add(call));
        return byGroup.entrySet().stream()
                .map(group -> DynamicContainer.dynamicContainer(
                        group.getKey(), group.getValue().stream().map(call -> asTest(call, allowed.get(call.id())))));
    }

    /**
     * Replays the calls against a new agent that is configured like the recorded Consul agent, and saves the responses.
     */
    private static void replay(Path responses, Via via) throws Exception {
        Path directory = responses.getParent();
        // Invoke the CLI through a symlink named "consul". Usage messages contain the command name
        // and must match the messages recorded from Consul.
        Path consul = Files.createSymbolicLink(directory.resolve("consul"), Launcher.registry());
        if (via == Via.WAN) {
            replayAcrossDatacenters(directory, consul, responses);
            return;
        }
        // Choose ports from the range that Consul used during the recording. When responses are
        // compared, any two numbers in this range count as equal.
        IntSupplier freePort = () -> Ports.freeBetween(28_000, 29_999);
        AgentPorts ports = AgentPorts.from(freePort);
        int httpsPort = freePort.getAsInt();
        AgentPorts otherPorts = AgentPorts.from(freePort);
        var setup = AgentProcess.agent()
                .with("node_id", "11111111-2222-3333-4444-555555555501")
                .with("datacenter", "dc1")
                .with("disable_update_check", true)
                .with("log_level", "warn")
                .with("performance", Map.of("raft_multiplier", 1))
                .with("http_config", Map.of("response_headers", Map.of("Access-Control-Allow-Origin", "*")))
                .with("enable_script_checks", true)
                .with("check_update_interval", "0s")
                .ports(ports);
        AgentProcess.Builder other = aclAgent(otherPorts);
        Path socket = directory.resolve("s");
        Map<String, String> variables = Map.of(
                "CLASSPATH",
                Launcher.home().resolve("lib/registry-cli.jar")
                        + ":"
                        + Path.of("target/test-classes").toAbsolutePath());
        String address = switch (via) {
            case HTTPS -> "https://127.0.0.1:" + httpsPort;
            case UNIX -> "unix://" + socket;
            default -> "http://127.0.0.1:" + ports.http();
        };
        switch (via) {
            case HTTPS -> {
                Certificates certificates = Certificates.in(directory);
                certificates.addTo(setup).arguments("-https-port=" + httpsPort);
                variables = certificates.variables();
            }
            case UNIX -> setup.with("addresses", Map.of("http", "127.0.0.1 unix://" + socket));
            case CLIENT -> {
                other.without("acl");
                setup.with("server", false)
                        .without("bootstrap_expect")
                        .with("retry_join", List.of("127.0.0.1:" + otherPorts.gossip()));
            }
            default -> {}
        }
        try (AgentProcess second = other.start();
                AgentProcess agent = setup.start()) {
            String output = python(
                    directory,
                    variables,
                    0,
                    "capture.py",
                    "run",
                    "--http",
                    address,
                    "--dns",
                    "127.0.0.1:" + ports.dns(),
                    "--acl-http",
                    second.client().agent().toString(),
                    "--acl-token",
                    "root",
                    "--bin",
                    consul.toString(),
                    "--java=" + System.getProperty("java.home") + "/bin/java",
                    "--out",
                    responses.toString(),
                    "--only",
                    String.join(",", via.groups()));
            assertThat(agent.isAlive())
                    .as("agent is still running after the calls\n%s\n%s", output, agent.logTail())
                    .isTrue();
        }
        Files.delete(consul);
    }

    /**
     * Starts three datacenters and replays the cross-datacenter calls against them. The agents have the same names and
     * addresses as the Consul agents in the recording.
     */
    private static void replayAcrossDatacenters(Path directory, Path consul, Path responses) throws Exception {
        var agents = new ArrayList<AgentProcess>();
        try {
            DATACENTERS.forEach((name, address) -> agents.add(agent(name, address)));
            agents.forEach(AgentProcess::spawn);
            agents.forEach(AgentProcess::awaitReady);
            var arguments = new ArrayList<>(List.of(consul.toString(), responses.toString()));
            arguments.addAll(Via.WAN.groups());
            python(directory, Map.of(), 0, "datacenters.py", arguments.toArray(String[]::new));
        } finally {
            agents.forEach(AgentProcess::close);
        }
    }

    private static AgentProcess agent(String name, String address) {
        String datacenter = name.substring(0, 3);
        boolean isServer = name.charAt(4) == 's';
        List<String> localServers = DATACENTERS.keySet().stream()
                .filter(other -> other.startsWith(datacenter + "-s"))
                .map(DATACENTERS::get)
                .toList();
        var setup = AgentProcess.agent()
                .reachedAt(address, 37_500)
                .ports(new AgentPorts(37_500, 37_600, 37_301, 37_300, 37_302))
                .with("node_name", name)
                .with(
                        "node_id",
                        "%c0000000-0000-4000-8000-0000000000%c%c"
                                .formatted(name.charAt(2), isServer ? '0' : 'c', name.charAt(5)))
                .with("datacenter", datacenter)
                .with("server", isServer)
                .with("bind_addr", address)
                .with("client_addr", address)
                .with("retry_join", localServers)
                .with("translate_wan_addrs", name.equals("dc1-c2"));
        if (isServer) {
            // The address 127.0.43.200 belongs to a proxy that datacenters.py runs. The proxy
            // forwards to the server of dc3 and adds latency.
            setup.with("bootstrap_expect", localServers.size())
                    .with(
                            "retry_join_wan",
                            List.of("127.0.41.1", "127.0.41.2", "127.0.41.3", "127.0.42.1", "127.0.43.200"));
        } else {
            setup.without("bootstrap_expect");
        }
        return setup.prepare();
    }

    /** Returns a builder for the agent against which the recorded ACL calls are replayed. */
    private static AgentProcess.Builder aclAgent(AgentPorts ports) {
        return AgentProcess.agent()
                .with("node_name", "n1acl")
                .with("node_id", "11111111-2222-3333-4444-555555555502")
                .denyByDefault("initial_management", "root")
                .with("http_config", Map.of("response_headers", Map.of("Access-Control-Allow-Origin", "*")))
                .ports(ports);
    }

    private static List<Call> compare(Path responses, Via via) throws Exception {
        String lines = python(
                responses.getParent(),
                Map.of(),
                1,
                "capture.py",
                "diff",
                DATA.resolve("captures").toString(),
                responses.toString(),
                "--json",
                "--only",
                String.join(",", via.groups()));
        var calls = new ArrayList<Call>();
        for (String line : lines.lines().filter(each -> each.startsWith("{")).toList()) {
            JsonNode call = JSON.readTree(line);
            var differences = new ArrayList<String>();
            call.get("differences").forEach(difference -> differences.add(difference.asString()));
            differences.removeIf(difference -> ADDED_FIELDS.matcher(difference).find());
            calls.add(new Call(
                    call.get("group").asString(),
                    call.get("number").asInt(),
                    call.get("title").asString(),
                    List.copyOf(differences)));
        }
        return calls;
    }

    private static DynamicTest asTest(Call call, AllowedDifference allowed) {
        return DynamicTest.dynamicTest(call.id() + " " + call.title(), () -> {
            if (allowed == null) {
                assertThat(call.differences())
                        .as("%s %s: differences from Consul (expected != ours)", call.id(), call.title())
                        .isEmpty();
            } else if (allowed.kind() != AllowedDifference.Kind.LAGS) {
                assertThat(call.differences())
                        .as(
                                "allow.txt lists %s (%s), but it no longer differs: remove the line",
                                call.id(), allowed.reason())
                        .isNotEmpty();
            }
        });
    }

    /**
     * Prints, for each group of calls, how many calls match and how many have an unexpected difference. Calls with an
     * allowed difference are counted by the kind of difference.
     */
    private static void report(List<Call> calls, Map<String, AllowedDifference> allowed, Via via) throws IOException {
        var counts = new LinkedHashMap<String, Map<String, Integer>>();
        var text = new StringBuilder();
        for (Call call : calls) {
            AllowedDifference reason = allowed.get(call.id());
            String column = call.differences().isEmpty()
                    ? "equal"
                    : reason == null ? "DIFFER" : reason.kind().toString();
            counts.computeIfAbsent(call.group(), group -> new TreeMap<>()).merge(column, 1, Integer::sum);
            counts.computeIfAbsent("all", group -> new TreeMap<>()).merge(column, 1, Integer::sum);
            if (column.equals("DIFFER")) {
                text.append(call.id()).append(' ').append(call.title()).append('\n');
                call.differences()
                        .forEach(line -> text.append("      ").append(line).append('\n'));
            }
        }
        Map<String, Integer> all = counts.remove("all");
        counts.put("all", all == null ? Map.of() : all);
        var table = new StringBuilder("conformance with Consul 1.9.8, calls per group\n");
        counts.forEach((group, row) -> table.append(String.format("  %-14s %s%n", group, row)));
        System.out.print(table);
        Files.writeString(
                Path.of("target/conformance-" + via + ".txt"),
                table.append('\n').append(text));
    }

    /**
     * Runs a Python script from the {@code conformance} directory and returns its output. Fails if the exit code
     * exceeds {@code maxExitCode}.
     */
    static String python(
            Path directory, Map<String, String> variables, int maxExitCode, String script, String... arguments)
            throws Exception {
        var command = new ArrayList<>(List.of("python3", DATA.resolve(script).toString()));
        command.addAll(List.of(arguments));
        Path output = Files.createTempFile(directory, "capture", ".out");
        var builder = new ProcessBuilder(command).redirectErrorStream(true).redirectOutput(output.toFile());
        builder.environment().putAll(variables);
        Launcher.addJavaOptions(builder);
        Process process = builder.start();
        CleanupReaper.killOnExit(process);
        int exit = Launcher.awaitExit(process, SCRIPT_TIMEOUT);
        String text = Files.readString(output, StandardCharsets.UTF_8);
        assertThat(exit).as("%s\n%s", command, text).isBetween(0, maxExitCode);
        return text;
    }
}
