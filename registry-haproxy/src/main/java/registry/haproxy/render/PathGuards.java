package registry.haproxy.render;

import static java.util.function.Predicate.not;
import static registry.haproxy.render.PathSpellings.DECODE;
import static registry.haproxy.render.PathSpellings.HAS_MALFORMED_TARGET;
import static registry.haproxy.render.PathSpellings.HAS_PARENT_SEGMENT;
import static registry.haproxy.render.PathSpellings.IS_AMBIGUOUS;
import static registry.haproxy.render.PathSpellings.MERGE_SLASHES;
import static registry.haproxy.render.PathSpellings.NORMALIZE;
import static registry.haproxy.render.PathSpellings.REMOVE_DOTS;
import static registry.haproxy.render.PathSpellings.UNNORMALIZED;

import java.util.ArrayList;
import java.util.Comparator;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.function.Function;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import registry.haproxy.config.BackendSection;
import registry.haproxy.config.ControllerConfig;
import registry.haproxy.config.ControllerConfig.FrontendConfig;
import registry.haproxy.config.ControllerConfig.Mode;
import registry.haproxy.config.ControllerConfig.ServiceConfig;

/**
 * The frontend rules that reject another spelling of a path if it would skip a route or a user's rule. HAProxy matches
 * the path as it was sent, whereas most servers first decode it, merge its slashes and remove its {@code .} segments.
 * The rules normalize only a copy, so an accepted path reaches the instance unchanged.
 */
final class PathGuards {
    static final String REJECT = "http-request deny deny_status 400 if ";

    /** The rule that lets all requests with an ordinary path skip the comparisons. */
    private static final String DETECT =
            "http-request set-var(txn.path_odd) bool(1) if { path_reg '" + UNNORMALIZED + "' }";

    private static final String IS_ODD = "{ var(txn.path_odd) -m found }";

    private final ControllerConfig config;
    private final Function<ServiceConfig, BackendSection> sections;
    private final Map<String, ServiceConfig> services = new LinkedHashMap<>();

    /**
     * Creates the guards of a configuration.
     *
     * @param sections returns the user's settings for a service's backend
     */
    PathGuards(ControllerConfig config, Function<ServiceConfig, BackendSection> sections) {
        this.config = config;
        this.sections = sections;
        config.services().forEach(service -> services.put(service.key(), service));
    }

    /**
     * Returns the rules that protect a frontend's own lines, and those of the backends that these lines select. They
     * must precede the user's rules.
     */
    List<String> forLines(BackendSection frontend) {
        return forLines(lines(frontend).toList());
    }

    /** Returns the rules of {@link #forLines} for the frontend of a service. */
    List<String> forService(String key, BackendSection frontend) {
        ServiceConfig service = Objects.requireNonNull(services.get(key));
        return service.mode() != Mode.HTTP || service.allowAmbiguousPaths()
                ? List.of()
                : forLines(Stream.concat(lines(frontend), Stream.of("default_backend " + key))
                        .toList());
    }

    private List<String> forLines(List<String> own) {
        List<String> selections =
                own.stream().filter(line -> line.contains("_backend ")).toList();
        boolean isComputed = selections.stream().anyMatch(line -> line.matches("use_backend \\S*%.*"));
        Stream<String> backends = (isComputed
                        ? config.services().stream()
                        : selections.stream().map(line -> services.get(line.split(" ")[1].replaceAll("[\"']", ""))))
                .filter(Objects::nonNull)
                .flatMap(this::backendLines);
        return rules(PathTests.of(Stream.concat(own.stream(), backends).toList()), "");
    }

    /**
     * Returns the rules that protect a shared frontend's routes and the lines of their backends. They must follow the
     * lookup of {@code txn.route}.
     *
     * @param routed the services that the routes or the frontend's default select
     * @param fallback the backend for a request without a route
     * @param lookups returns the expressions that find the route for the path in a variable, by descending precedence
     */
    List<String> forRoutes(
            FrontendConfig frontend,
            List<ServiceConfig> routed,
            String fallback,
            Function<String, List<String>> lookups) {
        String backend = "var(txn.route," + fallback + ")";
        List<String> rules = new ArrayList<>();
        List<String> paths = routePaths(frontend);
        if (!paths.isEmpty()) {
            rules.addAll(List.of(REJECT + HAS_PARENT_SEGMENT, DETECT));
            String restore = paths.stream()
                    .filter(Pattern.compile(UNNORMALIZED).asPredicate())
                    .sorted(Comparator.comparingInt(String::length).reversed())
                    .map(PathSpellings::restore)
                    .collect(Collectors.joining());
            // A server that applies only one of the steps can end up between two nested routes.
            for (String converters : List.of(DECODE, MERGE_SLASHES, REMOVE_DOTS, NORMALIZE)) {
                rules.add(normalize(converters + restore));
                // A lookup without a result leaves the variable unchanged.
                Stream.concat(Stream.of("str(" + fallback + ")"), lookups.apply("txn.path_normal").reversed().stream())
                        .forEach(lookup ->
                                rules.add("http-request set-var(txn.route_normal) " + lookup + " if " + IS_ODD));
                rules.add(REJECT + IS_ODD + " !{ " + backend + ",strcmp(txn.route_normal) eq 0 }");
            }
        }
        if (!frontend.allowAmbiguousPaths()) {
            // The services of a publish rule have the same tests, and share one set of rules.
            routed.stream()
                    .collect(Collectors.groupingBy(
                            service -> PathTests.of(backendLines(service).toList()),
                            LinkedHashMap::new,
                            Collectors.toList()))
                    .forEach((tests, group) -> {
                        if (!tests.isEmpty()) {
                            String acl = "registry-paths:" + group.getFirst().key();
                            group.forEach(each -> rules.add("acl " + acl + " " + backend + " -m str " + each.key()));
                            rules.addAll(rules(tests, " " + acl));
                        }
                    });
        }
        return rules;
    }

    /** Returns the path prefixes other than {@code /} of a frontend's routes and publish rules. */
    private List<String> routePaths(FrontendConfig frontend) {
        return Stream.concat(
                        config.services().stream().flatMap(service -> service.routes().stream()),
                        config.publish().stream().map(rule -> rule.route("name")))
                .filter(route -> route.frontend().equals(frontend.key()))
                .flatMap(route -> route.paths().stream())
                .filter(not("/"::equals))
                .distinct()
                .toList();
    }

    /** Returns the user's lines for the backends of a service and of its backups, except those that have opted out. */
    private Stream<String> backendLines(ServiceConfig service) {
        if (service.allowAmbiguousPaths()) {
            return Stream.empty();
        }
        Stream<ServiceConfig> backup =
                Stream.ofNullable(services.get(service.failover().standby()));
        return Stream.concat(lines(sections.apply(service)), backup.flatMap(this::backendLines));
    }

    private static Stream<String> lines(BackendSection section) {
        return Stream.concat(section.inherited().stream(), section.declared().stream());
    }

    /**
     * Returns the rules that protect the user's tests. A plain test must have the same result for the normalized path.
     * For any other test, every ambiguous spelling is rejected, and so is another spelling of a {@link PathLiteral}.
     *
     * @param scope a space and an ACL that selects the requests, or an empty string for all requests
     */
    private static List<String> rules(PathTests tests, String scope) {
        if (tests.isEmpty()) {
            return List.of();
        }
        List<String> rules =
                new ArrayList<>(List.of(REJECT + HAS_MALFORMED_TARGET + scope, REJECT + HAS_PARENT_SEGMENT + scope));
        if (tests.hasOther()) {
            rules.add(REJECT + IS_AMBIGUOUS + scope);
            PathLiteral.otherSpellings(tests.literals()).forEach(condition -> rules.add(REJECT + condition + scope));
        }
        if (!tests.plain().isEmpty()) {
            rules.addAll(List.of(DETECT, normalize(NORMALIZE)));
        }
        for (PathTests.Plain test : tests.plain()) {
            String sent = "{ " + test.original() + " }";
            String normal = "{ var(txn.path_normal)" + test.arguments() + " }";
            rules.add(REJECT + IS_ODD + scope + " " + normal + " !" + sent);
            rules.add(REJECT + IS_ODD + scope + " !" + normal + " " + sent);
        }
        return rules;
    }

    private static String normalize(String converters) {
        return "http-request set-var(txn.path_normal) 'path" + converters + "' if " + IS_ODD;
    }
}
