package registry.haproxy;

import java.io.IOException;
import java.net.URI;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.PathMatcher;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.function.BiPredicate;
import java.util.regex.MatchResult;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import registry.haproxy.config.ConfigReader;
import registry.haproxy.config.ControllerConfig;
import tools.jackson.databind.node.ObjectNode;
import tools.jackson.dataformat.yaml.YAMLMapper;

/**
 * An example configuration from a guide: an unindented {@code yaml} block on one of the {@link #PAGES}.
 * {@link HaproxyGuideCoverageTest} rejects a configuration anywhere else in the documentation.
 *
 * @param title the file name, line number and heading of the example
 * @param template the nearest HAProxy template above the example; empty if there is none
 */
record Recipe(String title, String yaml, String template) {
    private static final Path GUIDES = Path.of("../docs/guides");
    private static final PathMatcher PAGES =
            GUIDES.getFileSystem().getPathMatcher("glob:**/guides/{haproxy-*,containers,deployments,tls}.md");
    private static final Pattern BLOCK = Pattern.compile("(?ms)^```(\\w+)[^\\n]*\\n(.*?)^```|^## ([^\\n]+)");
    private static final Pattern BIND_PORT = Pattern.compile("([\\d.]*|\\[::1]):(\\d+)\\b");

    static final String LETS_ENCRYPT = "Serve HTTPS with Let's Encrypt";
    static final String PASSTHROUGH = "Pass TLS through by server name";
    static final String BASIC_AUTH = "Require a password with basic authentication";
    static final String PROXY_PROTOCOL = "Use the PROXY protocol";
    static final String GRPC = "Load balance gRPC";
    static final String ERROR_PAGE = "Serve a custom 503 error page or a static file";
    static final String MAINTENANCE_PAGE = "Show a maintenance page";
    static final String REDIS = "Check the role of a Redis instance";
    static final String AGENT_HTTPS = "Connect registry-haproxy to the agent over HTTPS";

    /**
     * The sections whose examples need special clients or files, each with the number of its first blocks that
     * {@link HaproxyGuidesTest} runs.
     */
    private static final Map<String, Integer> SPECIAL_SECTIONS = Map.of(
            LETS_ENCRYPT, 1,
            PASSTHROUGH, 2,
            BASIC_AUTH, 1,
            PROXY_PROTOCOL, 1,
            GRPC, 1,
            ERROR_PAGE, 1,
            MAINTENANCE_PAGE, 1,
            REDIS, 1,
            AGENT_HTTPS, 1);

    /** Returns every recipe other than those of the {@link #SPECIAL_SECTIONS}. */
    static List<Recipe> all() throws IOException {
        List<Recipe> recipes = new ArrayList<>();
        try (var guides = Files.newDirectoryStream(GUIDES, PAGES::matches)) {
            for (Path guide : guides) {
                recipes.addAll(read(guide, (section, index) -> index >= SPECIAL_SECTIONS.getOrDefault(section, 0)));
            }
        }
        return recipes;
    }

    /** Returns the YAML blocks under one second-level heading of a guide. */
    static List<Recipe> of(String guide, String section) throws IOException {
        return read(GUIDES.resolve(guide), (heading, _) -> heading.equals(section));
    }

    /** Returns the blocks of a page that {@link HaproxyGuideRecipesTest} or {@link HaproxyGuidesTest} runs. */
    static List<Recipe> on(Path page) throws IOException {
        return PAGES.matches(page) ? read(page, (_, _) -> true) : List.of();
    }

    /** Returns the code block of a guide that starts with the given text. */
    static String command(String guide, String start) throws IOException {
        return BLOCK.matcher(Files.readString(GUIDES.resolve(guide)))
                .results()
                .map(block -> block.group(2))
                .filter(text -> text != null && text.startsWith(start))
                .findFirst()
                .orElseThrow();
    }

    /** Returns the YAML blocks that the filter accepts, given their heading and their index below that heading. */
    private static List<Recipe> read(Path guide, BiPredicate<String, Integer> filter) throws IOException {
        String document = Files.readString(guide);
        List<Recipe> recipes = new ArrayList<>();
        String heading = "";
        int index = 0;
        String template = "";
        for (MatchResult block : BLOCK.matcher(document).results().toList()) {
            if (block.group(3) != null) {
                heading = block.group(3);
                index = 0;
            } else if (block.group(1).equals("haproxy")) {
                template = block.group(2);
            } else if (block.group(1).equals("yaml") && filter.test(heading, index++)) {
                long line = document.substring(0, block.start()).lines().count() + 1;
                String title = guide.getFileName() + ":" + line + ": " + heading;
                recipes.add(new Recipe(title, block.group(2), template));
            }
        }
        return recipes;
    }

    /**
     * Writes the recipe's files to a directory and returns its configuration. Only the parts that depend on the host
     * are changed: addresses and ports, paths, the user and group, logging, and the host name that certificates are
     * verified against.
     */
    ControllerConfig install(Path directory, URI agent) throws IOException {
        Map<String, Integer> ports = new HashMap<>();
        var mapper = new YAMLMapper();
        var root = (ObjectNode) mapper.readTree(localize(yaml, directory, ports));
        root.put("agents", agent.toString()).put("data_dir", "data");
        ObjectNode haproxy = root.withObjectProperty("haproxy");
        haproxy.put("socket", "ha.sock").put("master_socket", "master.sock");
        haproxy.put("binary", RealHaproxy.binary());
        if (!haproxy.has("config")) {
            haproxy.put("config", "generated.cfg");
        }
        if (haproxy.path("global").isNull()) {
            haproxy.remove("global");
        }
        Path files =
                Files.createDirectories(directory.resolve("haproxy/conf.d")).getParent();
        Files.writeString(files.resolve("haproxy.tmpl"), localize(template, directory, ports));
        Files.writeString(files.resolve("haproxy.cfg"), "global\n    maxconn 100\n");
        return ConfigReader.parse(directory.resolve("input.yaml"), mapper.writeValueAsString(root));
    }

    private static String localize(String text, Path directory, Map<String, Integer> ports) {
        String local = text.replaceAll("(?m)^\\s*(- )?(log .*|user haproxy|group haproxy)\\n", "")
                .replace("/var/lib/registry-haproxy", directory + "/data")
                .replace("/etc/haproxy/certs", directory + "/certs/shop.pem")
                .replace("/etc/haproxy/ca.pem", directory + "/certs/ca.pem")
                .replace("/etc/haproxy/pages", directory.toString())
                .replace("shop.internal", "localhost")
                // Remove the separate health check port, because the test backends serve
                // health checks on their service port.
                .replace("port 8008 ", "");
        return Pattern.compile("\\b(bind|server local)\\b.*")
                .matcher(local)
                .replaceAll(line -> Matcher.quoteReplacement(withFreePorts(line.group(), ports)));
    }

    private static String withFreePorts(String line, Map<String, Integer> ports) {
        return BIND_PORT
                .matcher(line)
                .replaceAll(bind -> "127.0.0.1:" + ports.computeIfAbsent(bind.group(), _ -> RealHaproxy.freePort()));
    }
}
