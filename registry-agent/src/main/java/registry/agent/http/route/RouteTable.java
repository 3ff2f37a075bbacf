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
 * The table of all routes. An exact match takes precedence over a wildcard pattern, and a pattern takes precedence over
 * a prefix. As in Go's {@code ServeMux}, the longest matching prefix wins. The wildcard {@code *} matches any non-empty
 * string, including one with slashes.
 */
public final class RouteTable {
    private static final List<String> METHOD_ORDER = List.of("GET", "POST", "PUT", "DELETE");

    /** The routes that share a path, keyed by HTTP method, and the {@code Allow} header value for that path. */
    public record Resource(String path, Map<String, Route> byMethod, String allow) {
        private boolean matchesWildcard(String requested) {
            int star = path.indexOf('*');
            return requested.length() >= path.length()
                    && requested.regionMatches(0, path, 0, star)
                    && requested.endsWith(path.substring(star + 1));
        }

        /** Returns the part of the requested path that follows the prefix or matches the wildcard. */
        public String restOf(String requested) {
            int star = path.indexOf('*');
            if (star >= 0) {
                return requested.substring(star, requested.length() - (path.length() - star - 1));
            }
            return requested.length() > path.length() ? requested.substring(path.length()) : "";
        }
    }

    private final Map<String, Resource> byPath;
    private final List<Resource> wildcardResources;
    private final int maxDepth;

    private RouteTable(List<Route> routes) {
        var grouped = new TreeMap<String, Map<String, Route>>();
        for (Route route : routes) {
            Route duplicate = grouped.computeIfAbsent(route.path(), path -> new HashMap<>())
                    .put(route.method(), route);
            if (duplicate != null) {
                throw new IllegalStateException("duplicate route: " + route.method() + " " + route.path());
            }
        }
        var resources = new HashMap<String, Resource>();
        grouped.forEach(
                (path, byMethod) -> resources.put(path, new Resource(path, byMethod, allow(byMethod.keySet()))));
        byPath = Map.copyOf(resources);
        wildcardResources = resources.values().stream()
                .filter(resource -> resource.path().contains("*"))
                .toList();
        maxDepth = byPath.keySet().stream()
                .mapToInt(RouteTable::countSlashes)
                .max()
                .orElse(0);
    }

    public static Builder builder() {
        return new Builder(new ArrayList<>(), RequiredPermission.NONE, Set.of());
    }

    /** Returns the resource that matches a path, or null if there is none. */
    public @Nullable Resource find(String path) {
        Resource exact = byPath.get(path);
        if (exact != null) {
            return exact;
        }
        for (Resource starred : wildcardResources) {
            if (starred.matchesWildcard(path)) {
                return starred;
            }
        }
        Resource longest = null;
        int slash = path.indexOf('/', 1);
        for (int depth = 2; slash >= 0 && depth <= maxDepth; depth++) {
            Resource found = byPath.get(path.substring(0, slash + 1));
            if (found != null) {
                longest = found;
            }
            slash = path.indexOf('/', slash + 1);
        }
        return longest;
    }

    /** Returns whether the table has a route whose path is the given path followed by a slash. */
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
        METHOD_ORDER.stream()
                .filter(methods::contains)
                .forEach(method -> out.append(',').append(method));
        return out.toString();
    }

    private static int countSlashes(String path) {
        return (int) path.chars().filter(c -> c == '/').count();
    }

    /** A builder that applies its required permission and flags to each route added through it. */
    public static final class Builder {
        private final List<Route> routes;
        private final RequiredPermission permission;
        private final Set<RouteFlag> flags;

        private Builder(List<Route> routes, RequiredPermission permission, Set<RouteFlag> flags) {
            this.routes = routes;
            this.permission = permission;
            this.flags = flags;
        }

        /** Returns a builder for the same table with a different required permission and flags. */
        public Builder with(RequiredPermission newPermission, RouteFlag... newFlags) {
            return new Builder(routes, newPermission, Set.of(newFlags));
        }

        public void add(String method, String path, RouteHandler handler, RouteFlag... extraFlags) {
            var all = EnumSet.noneOf(RouteFlag.class);
            all.addAll(flags);
            all.addAll(List.of(extraFlags));
            routes.add(new Route(method, path, permission, all, handler));
        }

        public RouteTable build() {
            return new RouteTable(routes);
        }
    }
}
