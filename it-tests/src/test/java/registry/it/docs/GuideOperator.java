package registry.it.docs;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import registry.common.harness.CleanupReaper;
import registry.it.Launcher;
import registry.it.Node;

/**
 * An operator who runs the shell blocks of the guides on the nodes of a test cluster. The blocks
 * run unchanged, except that the test replaces:
 *
 * <ul>
 *   <li>absolute paths with paths in the node's directory, and the example address with the node's;
 *   <li>the user {@code registry} with the current user;
 *   <li>{@code systemctl} and {@code journalctl} with equivalents for the node's process.
 * </ul>
 */
final class GuideOperator {
    private static final Pattern BLOCK =
            Pattern.compile("(?ms)^( *)```(?:sh|hcl)[^\n]*\n(.*?)^ *```$");
    private static final Pattern SYSTEMCTL =
            Pattern.compile("(?m)^systemctl (start|stop|restart) registry\n");
    private static final Duration EXIT_TIMEOUT = Duration.ofMinutes(2);
    private static final Duration PROCESS_SCAN_INTERVAL = Duration.ofMillis(100);

    private final SecretWatch secrets;
    private final Map<String, String> placeholders = new HashMap<>();
    private String token = "";

    GuideOperator(SecretWatch secrets) {
        this.secrets = secrets;
    }

    /** The blocks below one heading of a guide. Closing it verifies that all of them were used. */
    final class Procedure implements AutoCloseable {
        private final List<String> blocks;
        private final Set<String> used = new HashSet<>();

        private Procedure(List<String> blocks) {
            this.blocks = blocks;
        }

        /** Returns the only block that contains {@code fragment}. */
        String block(String fragment) {
            List<String> matches = blocks.stream().filter(each -> each.contains(fragment)).toList();
            assertThat(matches).as("blocks that contain \"%s\"", fragment).hasSize(1);
            used.add(matches.getFirst());
            return matches.getFirst();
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
        Map<String, List<String>> sections = blocksByHeading(guide);
        assertThat(sections).containsKey(heading);
        return new Procedure(sections.getOrDefault(heading, List.of()));
    }

    /** Returns the shell and HCL blocks of a guide. Headings without blocks are omitted. */
    static Map<String, List<String>> blocksByHeading(String guide) throws IOException {
        Map<String, List<String>> sections = new LinkedHashMap<>();
        for (String section : Files.readString(Path.of("../docs/guides", guide)).split("\n##+ ")) {
            List<String> blocks =
                    BLOCK.matcher(section)
                            .results()
                            .map(block -> block.group(2).replaceAll("(?m)^" + block.group(1), ""))
                            .toList();
            if (!blocks.isEmpty()) {
                sections.put(section.lines().findFirst().orElseThrow(), blocks);
            }
        }
        return sections;
    }

    /** Sets {@code CONSUL_HTTP_TOKEN} for the following blocks, which can also change it. */
    void useToken(String secret) {
        token = secret;
    }

    /** Replaces a placeholder in the following blocks. */
    void fillIn(String placeholder, Object value) {
        placeholders.put(placeholder, value.toString());
    }

    /** Runs commands on a node and returns their output. Fails if any command fails. */
    String sh(Node node, String script) throws Exception {
        var output = new StringBuilder();
        for (String part : SYSTEMCTL.splitWithDelimiters(script, 0)) {
            Matcher systemctl = SYSTEMCTL.matcher(part);
            if (systemctl.matches()) {
                systemctl(node, systemctl.group(1));
            } else if (!part.isBlank()) {
                output.append(bash(node, localize(node, part)));
            }
        }
        return output.toString();
    }

    private static void systemctl(Node node, String action) {
        if (!action.equals("start") && node.agent().isAlive()) {
            node.agent().process().destroy();
            node.agent().awaitExit(EXIT_TIMEOUT);
        }
        if (!action.equals("stop")) {
            node.spawn();
        }
    }

    /** Applies the placeholders and the replacements that the class comment lists. */
    String localize(Node node, String text) throws IOException {
        Map<String, String> replacements = new HashMap<>();
        for (String path : List.of("/usr/local/bin", "/root", "/var/backups", "/etc/cron.daily")) {
            Path local = node.agent().directory().resolve(path.substring(1));
            replacements.put(path, Files.createDirectories(local).toString());
        }
        replacements.put("/var/lib/registry", node.agent().dataDir().toString());
        replacements.put("10.0.0.1", node.address());
        replacements.put("-R registry:", "-R $(id -u)");
        replacements.put("-o registry -g registry", "-o $(id -u)");
        replacements.put("journalctl -u registry", "cat agent.log");
        replacements.putAll(placeholders);
        String anyKey =
                replacements.keySet().stream()
                        .sorted((one, other) -> other.length() - one.length())
                        .map(Pattern::quote)
                        .collect(Collectors.joining("|"));
        return Pattern.compile(anyKey)
                .matcher(text)
                .replaceAll(match -> Matcher.quoteReplacement(replacements.get(match.group())));
    }

    private String bash(Node node, String script) throws Exception {
        Path directory = node.agent().directory();
        // Temporary files are readable only by their owner.
        Path output = Files.createTempFile(directory, "output", "");
        Path tokenFile = Files.createTempFile(directory, "token", "");
        String saveToken = "printf %s \"$CONSUL_HTTP_TOKEN\" >" + tokenFile;
        var builder =
                new ProcessBuilder("bash", "-ec", "umask 022\n" + script + "\n" + saveToken)
                        .directory(directory.toFile())
                        .redirectErrorStream(true)
                        .redirectOutput(output.toFile());
        Launcher.removeConsulVariables(builder);
        builder.environment().put("CONSUL_HTTP_ADDR", node.agent().http());
        builder.environment().put("CONSUL_HTTP_TOKEN", token);
        String path = directory.resolve("usr/local/bin") + ":" + Launcher.home().resolve("bin");
        builder.environment().merge("PATH", path, (system, local) -> local + ":" + system);
        Process shell = builder.start();
        CleanupReaper.killOnExit(shell);
        try {
            shell.getOutputStream().close();
            while (!shell.waitFor(PROCESS_SCAN_INTERVAL)) {
                shell.descendants().forEach(secrets::inspect);
            }
        } finally {
            shell.descendants().forEach(ProcessHandle::destroyForcibly);
            shell.destroyForcibly();
        }
        String text = new String(Files.readAllBytes(output), UTF_8);
        assertThat(shell.exitValue()).as("on %s:%n%s%n%s", node, script, text).isZero();
        token = Files.readString(tokenFile);
        return text;
    }
}
