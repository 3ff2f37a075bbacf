package registry.agent.http.local;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import java.nio.charset.StandardCharsets;
import java.util.Base64;
import java.util.List;
import java.util.Map;
import java.util.regex.MatchResult;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;
import registry.agent.config.AgentConfig;
import registry.agent.http.route.ApiRequest;
import registry.agent.http.route.RequiredPermission;
import registry.agent.http.route.RouteTable;
import registry.api.json.Json;
import registry.common.net.PercentEncoding;
import registry.common.os.TextFiles;
import registry.common.util.Sha256;
import registry.rpc.ApiResponse;

/**
 * The web page. It is one document that contains its style and its modules, so that a browser asks
 * once, and runs nothing else.
 */
final class UiRoutes {
    /** Each after those that it imports. */
    private static final List<String> MODULES =
            List.of(
                    "preact",
                    "live",
                    "text",
                    "parts",
                    "haproxy",
                    "now",
                    "services",
                    "nodes",
                    "kv",
                    "locks",
                    "cluster",
                    "access",
                    "app");

    private static final Pattern IMPORT = Pattern.compile("(?m)^import (.*) from './(\\w+).js';$");
    private static final Pattern EXPORT =
            Pattern.compile("(?m)^export (?=(?:const|function|async function) (\\w+))");

    /** The end of a minified module: {@code export{a as html};}. */
    private static final Pattern EXPORTS = Pattern.compile("export ?\\{([^}]*)};\\s*$");

    /**
     * @param policy the content policy, which allows the page's own script and style
     */
    private record Content(byte[] html, String tag, String policy) {}

    private final AgentConfig config;

    @GuardedBy("this")
    private @Nullable Content content;

    UiRoutes(AgentConfig config) {
        this.config = config;
    }

    void addTo(RouteTable.Builder table) {
        if (config.ui().enabled()) {
            RouteTable.Builder page = table.with(RequiredPermission.NOTHING);
            for (String method : List.of("GET", "HEAD")) {
                page.add(method, "/ui/", this::answer);
                page.add(method, "/", request -> ApiResponse.empty(301).with("Location", "ui/"));
            }
        }
    }

    /** Made at the first request, not at the agent's start. */
    private synchronized Content content() {
        if (content == null) {
            content = make(config);
        }
        return content;
    }

    private static Content make(AgentConfig config) {
        String style = file("style.css");
        String script =
                MODULES.stream()
                        .map(UiRoutes::scope)
                        .collect(Collectors.joining("", "const modules = {};\n", ""));
        String policy =
                "default-src 'none'; connect-src 'self'; img-src data:; script-src 'sha256-%s';"
                                .formatted(hash(script.getBytes(StandardCharsets.UTF_8)))
                        + " style-src 'sha256-%s'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'"
                                .formatted(hash(style.getBytes(StandardCharsets.UTF_8)));
        byte[] facts =
                Json.write(
                        Map.of(
                                "datacenter", config.node().datacenter(),
                                "node", config.node().name(),
                                "domain", config.dns().domain(),
                                "readOnly", config.ui().readOnly(),
                                "dashboard", config.ui().dashboard()));
        String escaped =
                new String(facts, StandardCharsets.UTF_8)
                        .replace("&", "&amp;")
                        .replace("\"", "&quot;");
        byte[] html =
                file("index.html")
                        .replace("{}", escaped)
                        .replace(
                                "<link rel=\"stylesheet\" href=\"style.css\">",
                                "<style>" + style + "</style>")
                        .replace(" src=\"app.js\">", ">" + script)
                        .getBytes(StandardCharsets.UTF_8);
        return new Content(html, '"' + hash(html) + '"', policy);
    }

    /** The document, or the path in it that an address of Consul's page means. */
    ApiResponse answer(ApiRequest request) {
        String rest = request.rest();
        if (!rest.isEmpty()) {
            // DATACENTER/services/web, as bookmarks and runbooks have it.
            String up = "../".repeat((int) rest.chars().filter(c -> c == '/').count());
            String place = PercentEncoding.path(rest.substring(rest.indexOf('/') + 1));
            return ApiResponse.empty(302).with("Location", "./" + up + "#/" + place);
        }
        Content made = content();
        ApiResponse answer =
                made.tag().equals(request.header("If-None-Match"))
                        ? ApiResponse.empty(304)
                        : ApiResponse.json(made.html()).withContentType("text/html; charset=utf-8");
        return answer.with("ETag", made.tag())
                .with("Cache-Control", "no-cache")
                .with("Content-Security-Policy", made.policy())
                .with("Referrer-Policy", "no-referrer")
                .with("X-Content-Type-Options", "nosniff");
    }

    /** A module as a function that is called once and returns what the module exports. */
    private static String scope(String name) {
        String source = file(name + ".js");
        String exports =
                EXPORT.matcher(source)
                        .results()
                        .map(export -> export.group(1))
                        .collect(Collectors.joining(", "));
        String body = IMPORT.matcher(source).replaceAll("const $1 = modules.$2;");
        body = EXPORT.matcher(body).replaceAll("");
        body = EXPORTS.matcher(body).replaceAll(UiRoutes::returned);
        return "modules." + name + " = (() => {\n" + body + "\nreturn {" + exports + "};\n})();\n";
    }

    private static String returned(MatchResult exports) {
        return "return {" + exports.group(1).replaceAll("(\\w+) as (\\w+)", "$2: $1") + "};";
    }

    private static String file(String name) {
        return TextFiles.resource(UiRoutes.class, "/registry/agent/ui/" + name);
    }

    private static String hash(byte[] bytes) {
        return Base64.getEncoder().encodeToString(Sha256.start().digest(bytes));
    }
}
