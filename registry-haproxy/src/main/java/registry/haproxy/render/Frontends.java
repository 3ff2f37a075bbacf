package registry.haproxy.render;

import static java.util.function.Predicate.not;

import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.TreeSet;
import java.util.function.Predicate;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import registry.haproxy.config.BackendSection;
import registry.haproxy.config.ControllerConfig;
import registry.haproxy.config.ControllerConfig.BindTls;
import registry.haproxy.config.ControllerConfig.FrontendConfig;
import registry.haproxy.config.ControllerConfig.Mode;
import registry.haproxy.config.ControllerConfig.ServiceConfig;

/**
 * The generated frontends, and request forwarding.
 *
 * <p>Plain HAProxy closes idle client connections at a reload, which fails a request that a client sends at that
 * moment. A <em>forwarding</em> frontend leaves them open for one more request. The old worker no longer learns of
 * changes, so it passes that request through a UNIX socket to the frontend that has the same {@code bind} lines in the
 * current worker. If there is none, as during a graceful stop, the connection is refused and HAProxy redispatches the
 * request to the old worker's servers.
 *
 * <p>Variables, timeouts and TLS details do not cross the socket. A frontend therefore forwards only if the user has
 * added no line to it or to any backend that it selects.
 */
final class Frontends {
    /** The backend that responds with 404 to requests that match no route. */
    private static final String NO_ROUTE = "no-route:";

    private static final String IS_FORWARDED = "{ so_name forwarded }";
    private static final String TRUSTED = "registry-trusted";

    /** The headers in which a proxy describes the client. CGI and PHP can read any punctuation as a hyphen. */
    private static final String FORWARDING_HEADERS =
            "'^(forwarded$|x[^a-z0-9]real[^a-z0-9]ip$|x[^a-z0-9]forwarded[^a-z0-9])'";

    /**
     * The conditions under which a request is rejected instead of routed. The map key is the host followed by the path,
     * so the host must not contain a slash, and the service must see the same host and path as the lookup. HAProxy 2.6
     * guarantees neither: for example, it finds the path {@code /api} in the request target {@code metrics?/api}.
     */
    private static final List<String> MALFORMED_REQUESTS = List.of(
            "{ req.fhdr_cnt(host) gt 1 }",
            "{ req.fhdr(host) -m len gt 0 } !{ req.fhdr(host) -m reg -i '^([a-z0-9_-][a-z0-9._-]*|\\[[a-f0-9:.]+\\])?(:[0-9]*)?$' }",
            PathSpellings.HAS_MALFORMED_TARGET,
            "!{ url_beg / } !{ url * } { req.fhdr_cnt(host) eq 0 }");

    private static final Predicate<String> SELECTS_BACKEND =
            Pattern.compile("\\s*(use|default)_backend\\s.*").asMatchPredicate();

    /** A shared frontend or the frontend of a service, without its choice of backend. */
    private record Frontend(
            String name,
            Mode mode,
            List<String> bind,
            @Nullable BindTls tls,
            List<String> userLines,
            boolean forwards) {
        /** Any address, option or TLS setting can decide which clients may reach the frontend. */
        String socketName() {
            return "forward " + new TreeSet<>(bind) + Frontends.tls(this);
        }
    }

    private final ControllerConfig config;
    private final GlobalSection global;
    private final PathGuards guards;
    private final String defaults;
    private final Set<String> generatedBackends;
    private final Set<String> quietBackends;
    private final Map<FrontendConfig, Frontend> shared = new LinkedHashMap<>();
    private final Map<String, Frontend> dedicated = new LinkedHashMap<>();

    /**
     * Determines the frontends of a configuration.
     *
     * @param defaults the user's lines that the frontends inherit, followed by a section header
     * @param generatedBackends the keys of the HTTP backends in which every line is generated
     * @param quietBackends the keys of the backends that have the lines of {@link QuietConnections}
     */
    Frontends(
            ControllerConfig config,
            GlobalSection global,
            PathGuards guards,
            String defaults,
            Set<String> generatedBackends,
            Set<String> quietBackends) {
        this.config = config;
        this.global = global;
        this.guards = guards;
        this.defaults = defaults;
        this.generatedBackends = generatedBackends;
        this.quietBackends = quietBackends;
        for (FrontendConfig each : config.frontends()) {
            if (!each.bind().isEmpty()) {
                List<String> keys =
                        routedServices(each).stream().map(ServiceConfig::key).toList();
                // HAProxy 3.3 rejects a frontend with the same name as a backend.
                boolean isTaken =
                        config.services().stream().map(ServiceConfig::key).anyMatch(each.key()::equals);
                String name = each.key() + (isTaken ? ":in" : "");
                shared.put(each, frontend(name, Mode.HTTP, each.bind(), each.tls(), each.frontend(), keys));
            }
        }
        for (ServiceConfig each : config.services()) {
            if (!each.listener().bind().isEmpty()) {
                String key = each.key();
                dedicated.put(
                        key,
                        frontend(
                                each.frontendName(),
                                each.mode(),
                                each.listener().bind(),
                                each.listener().tls(),
                                each.listener().lines(),
                                List.of(key)));
            }
        }
    }

    private List<ServiceConfig> routedServices(FrontendConfig frontend) {
        return config.services().stream()
                .filter(service -> selects(frontend, service))
                .toList();
    }

    private static boolean selects(FrontendConfig frontend, ServiceConfig service) {
        return service.key().equals(frontend.defaultService())
                || service.routes().stream().anyMatch(route -> route.frontend().equals(frontend.key()));
    }

    private Frontend frontend(
            String name,
            Mode mode,
            List<String> bind,
            @Nullable BindTls tls,
            List<String> lines,
            List<String> backends) {
        // This line only repeats what every HTTP frontend does.
        List<String> userLines =
                lines.stream().filter(not("option forwardfor"::equals)).toList();
        boolean forwards = section(userLines).directiveCount() == 0 && generatedBackends.containsAll(backends);
        return new Frontend(name, mode, bind, tls, userLines, forwards);
    }

    private BackendSection section(List<String> userLines) {
        return BackendSection.of(defaults + String.join("\n", userLines));
    }

    /** Writes the lines that replace {@code @frontends}. */
    void render(ConfigLines out) {
        shared.forEach((settings, frontend) -> renderShared(out, settings, frontend));
        dedicated.forEach((key, frontend) -> {
            header(out, frontend);
            if (quietBackends.contains(key)) {
                QuietConnections.renderFrontend(out, section(frontend.userLines()));
            }
            List<String> rules = rules(frontend);
            rules.addAll(guards.forService(key, section(frontend.userLines())));
            out.addWithRules(frontend.userLines(), rules);
            out.add("default_backend " + key);
        });
    }

    /**
     * Writes a shared frontend. It first tries the routes for the request's exact host, then those for the matching
     * wildcard host, such as {@code *.example.com}, and then those for any host. Within each group, the longest
     * matching path prefix wins.
     */
    private void renderShared(ConfigLines out, FrontendConfig settings, Frontend frontend) {
        header(out, frontend);
        List<String> rules = rules(frontend);
        if (settings.redirectHttps() != null) {
            rules.addAll(redirect(settings.redirectHttps()));
        }
        BackendSection section = section(frontend.userLines());
        rules.addAll(guards.forLines(settings, section));
        out.addWithRules(
                frontend.userLines().stream().filter(SELECTS_BACKEND.negate()).toList(), rules);
        // These rules follow the user's rules, which may rewrite the host or the path.
        MALFORMED_REQUESTS.forEach(condition -> out.add(PathGuards.REJECT + condition));
        out.add("http-request set-var(txn.route_host) req.hdr(host),field(1,:),lower");
        out.add("http-request set-var(txn.route_path) path");
        String unless = "";
        for (String lookup : lookups(settings, "txn.route_path")) {
            out.add("http-request set-var(txn.route) " + lookup + unless);
            unless = " unless { var(txn.route) -m found }";
        }
        String fallback = Objects.requireNonNullElse(settings.defaultService(), NO_ROUTE);
        out.addAll(guards.forRoutes(
                settings, section, routedServices(settings), fallback, path -> lookups(settings, path)));
        frontend.userLines().stream().filter(SELECTS_BACKEND).forEach(out::add);
        out.add("use_backend %[var(txn.route)] if { var(txn.route) -m found }");
        if (!hasUserDefault(settings)) {
            out.add("default_backend " + fallback);
        }
    }

    /** Returns the expressions that find the route for the path in a variable, by descending precedence. */
    private List<String> lookups(FrontendConfig frontend, String path) {
        return Stream.of("var(txn.route_host)", "var(txn.route_host),regsub(^[^.]*,*)", "str(*)")
                .map(host -> host + ",concat(," + path + ",/),map_beg(" + config.mapFile(frontend.key()) + ")")
                .toList();
    }

    private static boolean hasUserDefault(FrontendConfig settings) {
        return settings.frontend().stream().anyMatch(line -> line.strip().startsWith("default_backend"));
    }

    /** Writes the backend for requests without a route, if a frontend needs it. */
    void renderNoRoute(ConfigLines out) {
        if (shared.keySet().stream().anyMatch(each -> each.defaultService() == null && !hasUserDefault(each))) {
            out.section("backend " + NO_ROUTE);
            out.add("mode http");
            out.add("http-request return status 404 content-type text/plain string \"no route\\n\"");
        }
    }

    private void header(ConfigLines out, Frontend frontend) {
        out.section("frontend " + frontend.name());
        out.add(ConfigLines.mode(frontend.mode()));
        frontend.bind().forEach(bind -> out.add("bind " + bind + tls(frontend)));
        BackendSection section = section(frontend.userLines());
        if (usesGlobalLog(section)) {
            out.add("log global");
        }
        boolean hasFormat = Stream.of("log-format", "option httplog", "option httpslog", "option tcplog")
                .anyMatch(section::has);
        if ((usesGlobalLog(section) || section.has("log")) && !section.has("no log") && !hasFormat) {
            out.add(frontend.mode() == Mode.HTTP ? "option httplog" : "option tcplog");
            out.add("option dontlognull");
        }
        if (frontend.forwards()) {
            out.add(global.internalBind(frontend.socketName()) + " accept-proxy name forwarded");
            out.add("option idle-close-on-response");
        } else if (frontend.mode() == Mode.HTTP && !section.has("option forwardfor")) {
            out.add("option forwardfor");
        }
    }

    /** Returns whether there is a global log target, and the user has chosen no other. */
    boolean usesGlobalLog(BackendSection section) {
        return global.isSet("log") && !section.has("log") && !section.has("no log");
    }

    private static String tls(Frontend frontend) {
        BindTls tls = frontend.tls();
        if (tls == null) {
            return "";
        }
        var text = new StringBuilder(" ssl crt ").append(tls.certificate());
        String alpn = tls.alpn() == null && frontend.mode() == Mode.HTTP ? "h2,http/1.1" : tls.alpn();
        if (alpn != null && !alpn.isEmpty()) {
            text.append(" alpn ").append(alpn);
        }
        if (tls.clientCa() != null) {
            text.append(" ca-file ").append(tls.clientCa()).append(" verify required");
        }
        return text + (tls.options().isEmpty() ? "" : " " + tls.options());
    }

    /** Returns the rules that delete forged headers, and set {@code X-Forwarded-For} and {@code X-Forwarded-Proto}. */
    private List<String> rules(Frontend frontend) {
        List<String> rules = new ArrayList<>();
        if (frontend.mode() != Mode.HTTP) {
            return rules;
        }
        config.haproxy()
                .generated()
                .trustedProxies()
                .forEach(network -> rules.add("acl " + TRUSTED + " src " + network));
        if (frontend.forwards()) {
            rules.add("acl " + TRUSTED + " so_name forwarded");
        }
        String unlessTrusted = rules.isEmpty() ? "" : " unless " + TRUSTED;
        rules.add("http-request del-header " + FORWARDING_HEADERS + " -m reg" + unlessTrusted);
        rules.add(
                "http-request set-header X-Forwarded-Proto %[ssl_fc,iif(https,http)] unless { req.hdr(X-Forwarded-Proto) -m found }");
        if (frontend.forwards()) {
            // The old worker has already added the address, and it writes the log line.
            rules.add("http-request add-header X-Forwarded-For %[src] unless " + IS_FORWARDED);
            rules.add("http-request set-log-level silent if " + IS_FORWARDED);
        }
        return rules;
    }

    private static List<String> redirect(int port) {
        String unless = " unless { req.hdr(X-Forwarded-Proto) -i https } || { path_beg /.well-known/acme-challenge/ }";
        return List.of(
                "http-request replace-header Host ^(.*):[0-9]+$ \\1" + unless,
                "http-request redirect prefix https://%[req.hdr(host)]"
                        + (port == 443 ? "" : ":" + port)
                        + " code 308"
                        + unless);
    }

    /**
     * Writes the lines with which a backend of an old worker forwards requests. They cover every shared frontend, so
     * that a new route needs no reload.
     */
    void renderForwarding(ConfigLines out, String backend) {
        List<Frontend> sources = Stream.concat(Stream.ofNullable(dedicated.get(backend)), shared.values().stream())
                .filter(Frontend::forwards)
                .toList();
        if (!generatedBackends.contains(backend) || sources.isEmpty()) {
            return;
        }
        // The forwarding servers are disabled, which keeps them out of load balancing. "option
        // persist" still lets use-server select them, and unlike force-persist allows a redispatch.
        out.add("option persist");
        out.add("option redispatch 1");
        String condition = " if { stopping } !" + IS_FORWARDED;
        // Only the current worker retries, so that the retries do not multiply.
        out.add("http-request disable-l7-retry" + condition);
        int id = ConfigRenderer.BACKUP_ID;
        for (Frontend frontend : sources) {
            String server = "forward:" + frontend.name();
            out.add("use-server " + server + condition + " { fe_name " + frontend.name() + " }");
            out.add("server " + server + " " + global.internalAddress(frontend.socketName()) + " disabled id " + ++id);
        }
    }
}
