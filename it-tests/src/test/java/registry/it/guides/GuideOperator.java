package registry.it.guides;

import static java.nio.charset.StandardCharsets.UTF_8;
import static java.util.concurrent.TimeUnit.SECONDS;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.fail;
import static org.awaitility.Awaitility.await;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.time.Duration;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.function.Consumer;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import registry.common.harness.CleanupReaper;
import registry.it.fixture.Launcher;
import registry.it.fixture.Node;

/**
 * An operator who runs the shell blocks of the guides on the nodes of a test cluster. The blocks run unchanged, except
 * that the test replaces:
 *
 * <ul>
 *   <li>absolute paths with paths in the node's directory, and the example addresses with the node's;
 *   <li>the user {@code registry} with the current user;
 *   <li>{@code systemctl} and {@code journalctl} with equivalents for the node's processes.
 * </ul>
 */
final class GuideOperator {
    private static final Pattern BLOCK = Pattern.compile("(?ms)^( *)```(?:sh|hcl)[^\n]*\n(.*?)^ *```$");
    private static final Duration EXIT_TIMEOUT = Duration.ofMinutes(2);
    private static final Duration PROCESS_SCAN_INTERVAL = Duration.ofMillis(100);

    /** Passes its arguments to {@link #systemctl}, and exits with the result. */
    private static final String SYSTEMCTL = """
            #!/bin/sh
            echo "$*" >>"$SYSTEMCTL_REQUESTS"
            read -r status <&9
            exit "$status"
            """;

    private final Consumer<ProcessHandle> inspector;
    private final Map<String, String> placeholders = new HashMap<>();
    private final Map<Node, String> startedUnits = new HashMap<>();
    private Consumer<Node> restartWeb = node -> fail("%s has no unit web", node);
    private String token = "";

    /**
     * Creates an operator.
     *
     * @param inspector called repeatedly with each process that a block has started
     */
    GuideOperator(Consumer<ProcessHandle> inspector) {
        this.inspector = inspector;
    }

    /** The blocks of one procedure in a guide. Closing it verifies that all of them were used. */
    final class Procedure implements AutoCloseable {
        private final List<String> blocks;
        private final Set<String> used = new HashSet<>();

        private Procedure(List<String> blocks) {
            this.blocks = blocks;
        }

        /** Returns the only block that contains {@code fragment}. */
        String block(String fragment) {
            List<String> matches =
                    blocks.stream().filter(each -> each.contains(fragment)).toList();
            assertThat(matches).as("blocks that contain \"%s\"", fragment).hasSize(1);
            used.add(matches.getFirst());
            return matches.getFirst();
        }

        /** Exempts the blocks that contain {@code fragments} from being run. */
        void skip(String... fragments) {
            List.of(fragments).forEach(this::block);
        }

        /** Runs the block that contains {@code fragment}, and returns its output. */
        String run(Node node, String fragment) throws Exception {
            return sh(node, block(fragment));
        }

        /** Runs the block that consists of the single command {@code line}. */
        void runLine(Node node, String line) throws Exception {
            assertThat(blocks).contains(line + "\n");
            used.add(line + "\n");
            sh(node, line + "\n");
        }

        @Override
        public void close() {
            assertThat(blocks).as("blocks that the test must run").isSubsetOf(used);
        }
    }

    Procedure follow(String guide, String heading) throws IOException {
        return follow(guide, List.of(heading));
    }

    Procedure follow(String guide, List<String> headings) throws IOException {
        Map<String, List<String>> sections = blocksByHeading(guide);
        assertThat(sections.keySet()).containsAll(headings);
        return new Procedure(headings.stream()
                .flatMap(heading -> sections.getOrDefault(heading, List.of()).stream())
                .toList());
    }

    Procedure followWholePage(String guide) throws IOException {
        return follow(guide, List.copyOf(blocksByHeading(guide).keySet()));
    }

    /** Returns the shell and HCL blocks of a guide. Headings without blocks are omitted. */
    static Map<String, List<String>> blocksByHeading(String guide) throws IOException {
        Map<String, List<String>> sections = new LinkedHashMap<>();
        for (String section : read(guide).split("\n##+ ")) {
            List<String> blocks = BLOCK.matcher(section)
                    .results()
                    .map(block -> block.group(2).replaceAll("(?m)^" + block.group(1), ""))
                    .toList();
            if (!blocks.isEmpty()) {
                sections.put(section.lines().findFirst().orElseThrow(), blocks);
            }
        }
        return sections;
    }

    static String read(String guide) throws IOException {
        return Files.readString(Path.of("../docs/guides", guide));
    }

    /** Sets {@code CONSUL_HTTP_TOKEN} for the following blocks, which can also change it. */
    void useToken(String secret) {
        token = secret;
    }

    /** Replaces a placeholder in the following blocks. */
    void fillIn(String placeholder, Object value) {
        placeholders.put(placeholder, value.toString());
    }

    /** Sets the effect of {@code systemctl restart web}. */
    void onRestartWeb(Consumer<Node> action) {
        restartWeb = action;
    }

    /** Runs commands on a node and returns their output. Fails if any command fails. */
    String sh(Node node, String script) throws Exception {
        Launcher.Result result = trySh(node, script);
        assertThat(result.exit())
                .as("on %s:%n%s%n%s", node, script, result.out())
                .isZero();
        return result.out();
    }

    /** Runs commands until one fails. The result's {@code out} includes standard error. */
    Launcher.Result trySh(Node node, String script) throws Exception {
        return bash(node, localize(node, script));
    }

    /** Performs a {@code systemctl} command, and returns its exit status. */
    private int systemctl(Node node, String arguments) {
        int lastSpace = arguments.lastIndexOf(' ');
        String unit = arguments.substring(lastSpace + 1);
        boolean isActive = node.agent().isAlive() && unit.equals(startedUnits.getOrDefault(node, "registry"));
        if (arguments.equals("restart web")) {
            restartWeb.accept(node);
            return 0;
        }
        switch (arguments.substring(0, lastSpace)) {
            case "start", "enable --now" -> start(node, unit);
            case "stop" -> stopIf(isActive, node, unit);
            case "restart" -> {
                stopIf(isActive, node, unit);
                start(node, unit);
            }
            case "reload" -> reload(node);
            case "is-active" -> {
                return isActive ? 0 : 3;
            }
            case "disable" -> {}
            default -> fail("unsupported command: systemctl %s", arguments);
        }
        return 0;
    }

    private void start(Node node, String unit) {
        if (unit.equals("consul")) {
            node.agent().command(node.agent().directory().resolve("usr/local/bin/consul"));
        }
        startedUnits.put(node, unit);
        node.spawn();
    }

    private static void stopIf(boolean isActive, Node node, String unit) {
        if (isActive) {
            Process process = node.agent().process();
            process.destroy();
            if (unit.equals("consul")) {
                // If Consul 1.7.3 started on a busy host, its startup code can outlive the startup and consume one
                // signal. A graceful leave takes at most 15 seconds, so a second signal cannot interrupt it.
                process.onExit().completeOnTimeout(process, 30, SECONDS).join().destroy();
            }
            node.agent().awaitExit(EXIT_TIMEOUT);
        }
    }

    private static void reload(Node node) {
        int seen = node.agent().log().length();
        node.agent().signal("HUP");
        await().untilAsserted(() -> assertThat(node.agent().log().substring(seen))
                .as("log of %s after SIGHUP", node)
                .contains("reloaded configuration"));
    }

    /** Applies the placeholders and the replacements that the class comment lists. */
    String localize(Node node, String text) throws IOException {
        Map<String, String> replacements = new HashMap<>();
        for (String path : List.of("/usr/local/bin", "/root", "/var/backups", "/etc/cron.daily", "/etc/consul.d")) {
            Path local = node.agent().directory().resolve(path.substring(1));
            replacements.put(path, Files.createDirectories(local).toString());
        }
        replacements.put("/var/lib/registry", node.agent().dataDir().toString());
        replacements.put("/opt/consul", node.agent().dataDir().toString());
        replacements.put("10.0.0.1", node.address());
        replacements.put("localhost:8500", node.agent().http());
        replacements.put("-R registry:", "-R $(id -u)");
        replacements.put("runuser -u registry -- ", "");
        replacements.put("-o registry -g registry", "-o $(id -u)");
        replacements.put("journalctl -u registry", "cat agent.log");
        replacements.putAll(placeholders);
        String anyKey = replacements.keySet().stream()
                .sorted((one, other) -> other.length() - one.length())
                .map(Pattern::quote)
                .collect(Collectors.joining("|"));
        return Pattern.compile(anyKey)
                .matcher(text)
                .replaceAll(match -> Matcher.quoteReplacement(replacements.get(match.group())));
    }

    private Launcher.Result bash(Node node, String script) throws Exception {
        Path directory = node.agent().directory();
        // Temporary files are readable only by their owner.
        Path output = Files.createTempFile(directory, "output", "");
        Path tokenFile = Files.createTempFile(directory, "token", "");
        Path requests = Files.createTempFile(directory, "systemctl", "");
        Path systemctl = Files.writeString(directory.resolve("usr/local/bin/systemctl"), SYSTEMCTL);
        Files.setPosixFilePermissions(systemctl, PosixFilePermissions.fromString("rwx------"));
        // The option -e ignores a failure before "&&", so the last status is checked too.
        String wrapped = """
                umask 022
                exec 9<&0 </dev/null
                %s
                (($? == 0))
                printf %%s "$CONSUL_HTTP_TOKEN" >%s
                """.formatted(script, tokenFile);
        var builder = new ProcessBuilder("bash", "-ec", wrapped)
                .directory(directory.toFile())
                .redirectErrorStream(true)
                .redirectOutput(output.toFile());
        Launcher.removeConsulVariables(builder);
        builder.environment().put("CONSUL_HTTP_ADDR", node.agent().http());
        builder.environment().put("CONSUL_HTTP_TOKEN", token);
        builder.environment().put("SYSTEMCTL_REQUESTS", requests.toString());
        String path = directory.resolve("usr/local/bin") + ":" + Launcher.home().resolve("bin");
        builder.environment().merge("PATH", path, (system, local) -> local + ":" + system);
        Process shell = builder.start();
        CleanupReaper.killOnExit(shell);
        try {
            int served = 0;
            while (!shell.waitFor(PROCESS_SCAN_INTERVAL)) {
                shell.descendants().forEach(inspector);
                List<String> pending = Files.readAllLines(requests);
                if (pending.size() > served) {
                    shell.outputWriter().write(systemctl(node, pending.get(served++)) + "\n");
                    shell.outputWriter().flush();
                }
            }
        } finally {
            shell.descendants().forEach(ProcessHandle::destroyForcibly);
            shell.destroyForcibly();
        }
        if (shell.exitValue() == 0) {
            token = Files.readString(tokenFile);
        }
        return new Launcher.Result(shell.exitValue(), new String(Files.readAllBytes(output), UTF_8), "");
    }
}
