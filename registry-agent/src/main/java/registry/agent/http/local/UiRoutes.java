package registry.agent.http.local;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import java.util.List;
import java.util.function.Supplier;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;
import registry.agent.config.AgentConfig;
import registry.agent.http.route.ApiRequest;
import registry.agent.http.route.RequiredPermission;
import registry.agent.http.route.RouteTable;
import registry.common.net.PercentEncoding;
import registry.rpc.ApiResponse;

/** Serves the web UI at {@code /ui/}. */
final class UiRoutes {
    private static final Pattern CONSUL_PAGE = Pattern.compile("([^/]+)/(overview|services|nodes|kv|acls)(/.*)?");

    private final Supplier<AgentConfig> current;

    @GuardedBy("this")
    private @Nullable UiDocument document;

    @GuardedBy("this")
    private AgentConfig.@Nullable Ui documentSettings;

    UiRoutes(Supplier<AgentConfig> current) {
        this.current = current;
    }

    void addTo(RouteTable.Builder table) {
        if (current.get().ui().enabled()) {
            RouteTable.Builder page = table.with(RequiredPermission.NONE);
            for (String method : List.of("GET", "HEAD")) {
                page.add(method, "/ui/", this::serve);
                page.add(method, "/", request -> ApiResponse.empty(301).with("Location", "ui/"));
            }
        }
    }

    /** Returns the UI document, which is rebuilt after the UI settings have changed. */
    private synchronized UiDocument document() {
        AgentConfig config = current.get();
        if (document == null || !config.ui().equals(documentSettings)) {
            document = UiDocument.build(config);
            documentSettings = config.ui();
        }
        return document;
    }

    /**
     * Returns the web UI's HTML document. A URL in the format of Consul's UI is redirected to the corresponding page.
     */
    ApiResponse serve(ApiRequest request) {
        String rest = request.rest();
        if (!rest.isEmpty()) {
            // Redirect a URL of Consul's UI, such as /ui/DATACENTER/services/web, to the same page
            // in this UI, such as /ui/#/services/web.
            String up = "../".repeat((int) rest.chars().filter(c -> c == '/').count());
            String location = "./" + up + queryAndFragment(rest);
            return ApiResponse.empty(302).with("Location", location);
        }
        UiDocument current = document();
        ApiResponse response = current.etag().equals(request.header("If-None-Match"))
                ? ApiResponse.empty(304)
                : ApiResponse.json(current.html()).withContentType("text/html; charset=utf-8");
        return response.with("ETag", current.etag())
                .with("Cache-Control", "no-cache")
                .with("Content-Security-Policy", current.contentSecurityPolicy())
                .with("Referrer-Policy", "no-referrer")
                .with("X-Content-Type-Options", "nosniff");
    }

    /**
     * Returns the query and the fragment for a path of Consul's UI. Any other path becomes the fragment as it is, and
     * the UI checks whether it starts with a known datacenter.
     */
    private String queryAndFragment(String path) {
        String[] parts = path.split("/", 2);
        boolean isOwn = isOwnDatacenter(parts[0]);
        if (!isOwn && !CONSUL_PAGE.matcher(path).matches()) {
            return "#/" + PercentEncoding.path(path);
        }
        String query = isOwn ? "" : "?dc=" + PercentEncoding.query(parts[0]);
        return query + "#/" + PercentEncoding.path(parts.length > 1 ? pageOf(parts[1]) : "");
    }

    private boolean isOwnDatacenter(String name) {
        return name.equalsIgnoreCase(current.get().node().datacenter());
    }

    /** Translates a path of Consul's UI if this UI has another path for the same page. */
    private static String pageOf(String path) {
        return path.replaceFirst("^overview(/.*)?$", "")
                .replaceFirst("^(services/[^/]+)/instances(/[^/]+/[^/]+).*", "$1$2")
                .replaceFirst("^kv/(.+)/edit$", "key/$1")
                .replaceFirst("^(kv/(.*/)?)create$", "$1");
    }
}
