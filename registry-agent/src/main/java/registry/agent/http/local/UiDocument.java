package registry.agent.http.local;

import static java.nio.charset.StandardCharsets.UTF_8;
import static java.util.stream.Collectors.joining;

import java.net.URI;
import java.util.Base64;
import java.util.HashSet;
import java.util.Map;
import java.util.Set;
import java.util.regex.MatchResult;
import java.util.regex.Pattern;
import registry.agent.config.AgentConfig;
import registry.api.json.Json;
import registry.common.os.TextFiles;
import registry.common.util.Sha256;

/**
 * The web UI as a single HTML document that contains all of its styles and scripts, so that a browser loads it with one
 * request.
 *
 * <p>Each JavaScript module becomes a function that runs once and returns the module's exports. Modules must not import
 * each other in a cycle. Only these forms of import and export are supported:
 *
 * <ul>
 *   <li>{@code import {a, b as c} from './relative/path.js';}
 *   <li>{@code export} before {@code const}, {@code class}, {@code function} or {@code async function}
 *   <li>{@code export{a as b};} as the last statement, as in the minified Preact
 * </ul>
 *
 * @param contentSecurityPolicy a Content Security Policy that allows no scripts or styles other than those in the
 *     document
 */
record UiDocument(byte[] html, String etag, String contentSecurityPolicy) {
    private static final String ENTRY_MODULE = "app.js";

    private static final Pattern STYLESHEET = Pattern.compile("<link rel=\"stylesheet\" href=\"(.+)\">\n");
    private static final Pattern IMPORT = Pattern.compile("(?m)^import (\\{[^}]*}) from '(.+)';$");
    private static final Pattern EXPORT =
            Pattern.compile("(?m)^export (?=(?:const|class|function|async function) (\\w+))");
    private static final Pattern EXPORT_LIST = Pattern.compile("export ?\\{([^}]*)};\\s*$");

    /** Assembles the document from the resources of the UI. */
    static UiDocument build(AgentConfig config) {
        String template = resource("index.html");
        String styles = STYLESHEET
                .matcher(template)
                .results()
                .map(link -> resource(link.group(1)))
                .collect(joining());
        var script = new StringBuilder("const modules = {};\n");
        appendModule(ENTRY_MODULE, new HashSet<>(), script);
        // The settings are inserted last, so that their values are not mistaken for placeholders.
        byte[] html = STYLESHEET
                .matcher(template)
                .replaceAll("")
                .replace("</head>", "<style>" + styles + "</style>\n</head>")
                .replace(" src=\"" + ENTRY_MODULE + "\">", ">" + script)
                .replace("content=\"{}\"", "content=\"" + settingsAttribute(config) + '"')
                .getBytes(UTF_8);
        String policy = String.join(
                "; ",
                "default-src 'none'",
                "connect-src 'self'",
                "img-src data:",
                "script-src 'sha256-" + hash(script.toString().getBytes(UTF_8)) + "'",
                "style-src 'sha256-" + hash(styles.getBytes(UTF_8)) + "'",
                "base-uri 'none'",
                "form-action 'none'",
                "frame-ancestors 'none'");
        return new UiDocument(html, '"' + hash(html) + '"', policy);
    }

    /** Returns the JSON that {@code lib/config.js} reads, escaped for an HTML attribute. */
    private static String settingsAttribute(AgentConfig config) {
        byte[] json = Json.write(Map.of(
                "datacenter", config.node().datacenter(),
                "node", config.node().name(),
                "domain", config.dns().domain(),
                "dnsPort", config.ports().dns(),
                "readOnly", config.ui().readOnly(),
                "dashboard", config.ui().dashboard(),
                "docsUrl", docsUrl(config)));
        return new String(json, UTF_8).replace("&", "&amp;").replace("\"", "&quot;");
    }

    /** Returns the configured documentation URL, or else the build property {@code docs.url}. */
    private static String docsUrl(AgentConfig config) {
        String configured = config.ui().docsUrl();
        return configured.isEmpty() ? resource("docs-url.txt").strip() : configured;
    }

    /** Appends a module after the modules that it imports, unless it has already been visited. */
    private static void appendModule(String path, Set<String> visited, StringBuilder script) {
        if (!visited.add(path)) {
            return;
        }
        String source = resource(path);
        String body = IMPORT.matcher(source).replaceAll(statement -> {
            String imported = URI.create(path).resolve(statement.group(2)).getPath();
            appendModule(imported, visited, script);
            String names = statement.group(1).replace(" as ", ": ");
            return "const " + names + " = modules['" + imported + "'];";
        });
        String exports =
                EXPORT.matcher(source).results().map(export -> export.group(1)).collect(joining(", "));
        body = EXPORT.matcher(body).replaceAll("");
        body = EXPORT_LIST.matcher(body).replaceAll(UiDocument::toReturnStatement);
        script.append("modules['%s'] = (() => {\n%s\nreturn {%s};\n})();\n".formatted(path, body, exports));
    }

    private static String toReturnStatement(MatchResult exportList) {
        return "return {" + exportList.group(1).replaceAll("(\\w+) as (\\w+)", "$2: $1") + "};";
    }

    private static String resource(String path) {
        return TextFiles.resource(UiDocument.class, "/registry/agent/ui/" + path);
    }

    private static String hash(byte[] bytes) {
        return Base64.getEncoder().encodeToString(Sha256.newDigest().digest(bytes));
    }
}
