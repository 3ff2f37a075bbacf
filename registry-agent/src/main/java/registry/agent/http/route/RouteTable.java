package registry.agent.http.route;

import java.util.ArrayList;
import java.util.EnumSet;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import org.jspecify.annotations.Nullable;
import registry.rpc.RouteFlag;

/**
 * The table of all routes. As in Go's {@code ServeMux}, an exact match takes precedence over the
 * longest matching prefix. A {@code *} in a path matches any non-empty name, including slashes, and
 * such a pattern takes precedence over a prefix.
 */
public final class RouteTable {
    private static final List<String> ORDER = List.of("GET", "POST", "PUT", "DELETE");

    /** The routes of one path by method, and the value of the {@code Allow} header for them. */
    public record Resource(String path, Map<String, Route> byMethod, String allow) {
        private boolean fits(String requested) {
            int star = path.indexOf('*');
            return requested.length() >= path.length()
                    && requested.startsWith(path.substring(0, star))
                    && requested.endsWith(path.substring(star + 1));
        }

        /**
         * Returns the part of the requested path that follows the prefix or matches the wildcard.
         */
        public String restOf(String requested) {
            int star = path.indexOf('*');
            if (star >= 0) {
                return requested.substring(star, requested.length() - (path.length() - star - 1));
            }
            return requested.length() > path.length() ? requested.substring(path.length()) : "";
        }
    }

    private final Map<String, Resource> byPath;
    private final List<Resource> withStar;
    private final int deepest;

    private RouteTable(List<Route> routes) {
        var grouped = new TreeMap<String, Map<String, Route>>();
        for (Route route : routes) {
            Route twin =
                    grouped.computeIfAbsent(route.path(), path -> new HashMap<>())
                            .put(route.method(), route);
            if (twin != null) {
                throw new IllegalStateException(
                        "duplicate route: " + route.method() + " " + route.path());
            }
        }
        var resources = new HashMap<String, Resource>();
        grouped.forEach((path, byMethod) ->
                resources.put(path, new Resource(path, byMethod, allow(byMethod.keySet()))));
        byPath = Map.copyOf(resources);
        withStar = resources.values().stream().filter(each -> each.path().contains("*")).toList();
        deepest = byPath.keySet().stream().mapToInt(RouteTable::slashes).max().orElse(0);
    }

    public static Builder builder() {
        return new Builder(new ArrayList<>(), RequiredPermission.NOTHING, Set.of());
    }

    /** Returns the resource that matches a path, or null if there is none. */
    public @Nullable Resource find(String path) {
        Resource exact = byPath.get(path);
        if (exact != null) {
            return exact;
        }
        for (Resource starred : withStar) {
            if (starred.fits(path)) {
                return starred;
            }
        }
        Resource longest = null;
        int slash = path.indexOf('/', 1);
        for (int depth = 2; slash >= 0 && depth <= deepest; depth++) {
            Resource found = byPath.get(path.substring(0, slash + 1));
            if (found != null) {
                longest = found;
            }
            slash = path.indexOf('/', slash + 1);
        }
        return longest;
    }

    /** Returns whether the path would match exactly with a trailing slash. */
    public boolean lacksSlash(String path) {
        return byPath.containsKey(path + "/");
    }

    public List<Route> all() {
        var routes = new ArrayList<Route>();
        byPath.values().forEach(resource -> routes.addAll(resource.byMethod().values()));
        return routes;
    }

    private static String allow(Set<String> methods) {
        var out = new StringBuilder("OPTIONS");
        ORDER.stream().filter(methods::contains).forEach(method -> out.append(',').append(method));
        return out.toString();
    }

    private static int slashes(String path) {
        return (int) path.chars().filter(c -> c == '/').count();
    }

    /** A builder that applies its required permission and flags to each route added through it. */
    public static final class Builder {
        private final List<Route> routes;
        private final RequiredPermission need;
        private final Set<RouteFlag> traits;

        private Builder(List<Route> routes, RequiredPermission need, Set<RouteFlag> traits) {
            this.routes = routes;
            this.need = need;
            this.traits = traits;
        }

        /** Returns a builder for the same table with a different required permission and flags. */
        public Builder with(RequiredPermission other, RouteFlag... others) {
            return new Builder(routes, other, Set.of(others));
        }

        public void add(String method, String path, RouteHandler handler, RouteFlag... more) {
            var all = EnumSet.noneOf(RouteFlag.class);
            all.addAll(traits);
            all.addAll(List.of(more));
            routes.add(new Route(method, path, need, all, handler));
        }

        public RouteTable build() {
            return new RouteTable(routes);
        }
    }
}
