package registry.haproxy.render;

import static java.util.function.Predicate.not;
import static registry.haproxy.render.PathLine.firstRewrite;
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
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.function.Function;
import java.util.function.Predicate;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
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

    /**
     * A regular expression that counts segments or characters, such as {@code ^/[^/]+/admin}. Neither
     * {@code /./%61dmin} nor its normalized form matches that one, yet a backend that strips the first segment serves
     * {@code /admin}.
     */
    private static final Predicate<String> COUNTS_POSITIONS = Pattern.compile(
                    "(_reg|-m reg) (?:(?! }).)*?(\\[\\^|\\\\[DSW]|(?<![\\\\\\[])[.](?![*+]))")
            .asPredicate();

    private final ControllerConfig config;
    private final Map<String, BackendSection> sections = new HashMap<>();
    private final Map<String, ServiceConfig> services = new LinkedHashMap<>();
    private final Set<String> warnings = new LinkedHashSet<>();

    /**
     * Creates the guards of a configuration.
     *
     * @param settings the user's settings for every backend, including those without a service, by name
     */
    PathGuards(ControllerConfig config, Map<String, String> settings) {
        this.config = config;
        settings.forEach((name, text) -> sections.put(name, BackendSection.of(text)));
        config.services().forEach(service -> services.put(service.key(), service));
    }

    /** Returns a warning for each line because of which the rules returned so far reject every ambiguous spelling. */
    List<String> warnings() {
        return List.copyOf(warnings);
    }

    /**
     * Returns the rules that protect a shared frontend's own lines, and those of the backends that these lines select.
     * They must precede the user's rules.
     */
    List<String> forLines(FrontendConfig frontend, BackendSection section) {
        return frontend.allowAmbiguousPaths()
                ? List.of()
                : forLines("frontends." + frontend.key(), section, null, reachesUnguardedTest(frontend, section));
    }

    /** Returns the rules of {@link #forLines} for the frontend of a service. */
    List<String> forService(String key, BackendSection section) {
        ServiceConfig service = Objects.requireNonNull(services.get(key));
        return service.mode() != Mode.HTTP || service.allowAmbiguousPaths()
                ? List.of()
                : forLines(settingOf(service), section, key, selectsUnguardedTest(section));
    }

    /**
     * Every rewrite counts for every test, except in two cases. The inline condition of a rewrite runs before it, and
     * the frontend's tests run before any backend's rewrite.
     *
     * @param isStrict whether to make neither exception
     */
    private List<String> forLines(
            String setting, BackendSection frontend, @Nullable String fallback, boolean isStrict) {
        List<String> own = lines(frontend);
        List<List<String>> backends = Stream.concat(selectedBackends(frontend), Stream.ofNullable(fallback))
                .map(services::get)
                .filter(Objects::nonNull)
                .map(this::backendLines)
                .toList();
        String ownRewrite = firstRewrite(own);
        String backendRewrite =
                firstRewrite(backends.stream().flatMap(List::stream).toList());
        String anyRewrite = ownRewrite != null ? ownRewrite : backendRewrite;

        // The rules of a defaults section run before the guards.
        boolean exemptsFirst = !isStrict && firstRewrite(frontend.inherited()) == null;
        List<PathLine> lines = new ArrayList<>();
        for (PathLine line : PathLine.of(own, ownRewrite, exemptsFirst)) {
            boolean countsBackends = backendRewrite != null && (isStrict || COUNTS_POSITIONS.test(line.text()));
            lines.add(countsBackends ? new PathLine(line.text(), backendRewrite) : line);
        }
        backends.forEach(each -> lines.addAll(PathLine.of(each, anyRewrite, !isStrict && ownRewrite == null)));
        return rules(testsOf(setting, lines), "");
    }

    /** Returns the names of the backends that a frontend's own lines can select. */
    private Stream<String> selectedBackends(BackendSection frontend) {
        List<String> selections = lines(frontend).stream()
                .filter(line -> line.contains("_backend "))
                .toList();
        return selections.stream().anyMatch(line -> line.matches("use_backend \\S*%.*"))
                ? Stream.concat(services.keySet().stream(), sections.keySet().stream())
                        .distinct()
                : selections.stream().map(line -> line.split(" ")[1].replaceAll("[\"']", ""));
    }

    /**
     * Returns whether a frontend selects a backend that tests the path but has no service, and thus no guards of its
     * own. Only the rejection of every ambiguous spelling protects such a test.
     */
    private boolean selectsUnguardedTest(BackendSection frontend) {
        return selectedBackends(frontend).filter(not(services::containsKey)).anyMatch(name -> hasTest(lines(name)));
    }

    /** Also covers the default service, to which {@code allow} sends a request past the rules of {@link #forRoutes}. */
    private boolean reachesUnguardedTest(FrontendConfig frontend, BackendSection section) {
        ServiceConfig fallback = services.get(frontend.defaultService());
        return selectsUnguardedTest(section)
                || (fallback != null && section.has("http-request allow") && hasTest(backendLines(fallback)));
    }

    private static boolean hasTest(List<String> lines) {
        return !PathTests.of(PathLine.of(lines, null, false)).isEmpty();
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
            BackendSection section,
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
            boolean exemptsFirst = firstRewrite(lines(section)) == null && !selectsUnguardedTest(section);
            // The services of a publish rule have the same tests, and share one set of rules.
            routed.stream()
                    .collect(Collectors.groupingBy(
                            service -> routedTests(service, exemptsFirst), LinkedHashMap::new, Collectors.toList()))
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
    private List<String> backendLines(ServiceConfig service) {
        if (service.allowAmbiguousPaths()) {
            return List.of();
        }
        List<String> lines = new ArrayList<>(lines(service.key()));
        ServiceConfig backup = services.get(service.failover().standby());
        if (backup != null) {
            lines.addAll(backendLines(backup));
        }
        return lines;
    }

    private List<String> lines(String backend) {
        BackendSection section = sections.get(backend);
        return section == null ? List.of() : lines(section);
    }

    private static List<String> lines(BackendSection section) {
        return Stream.concat(section.inherited().stream(), section.declared().stream())
                .toList();
    }

    private PathTests routedTests(ServiceConfig service, boolean exemptsFirst) {
        List<String> lines = backendLines(service);
        return testsOf(settingOf(service), PathLine.of(lines, firstRewrite(lines), exemptsFirst));
    }

    /**
     * Finds the tests in lines, and records their {@link #warnings}.
     *
     * @param setting the entry of the configuration file on which {@code allow_ambiguous_paths} lifts their guards
     */
    private PathTests testsOf(String setting, List<PathLine> lines) {
        for (PathLine line : lines) {
            if (PathTests.of(List.of(line)).hasOther()) {
                String rewrite = line.rewrite() == null ? "" : " rewrite=\"" + line.rewrite() + "\"";
                warnings.add("every ambiguous path, such as one with // or %2F, gets status 400 to protect a rule; "
                        + "if no access control depends on the path, set allow_ambiguous_paths: "
                        + "entry=%s rule=\"%s\"%s".formatted(setting, line.text(), rewrite));
            }
        }
        return PathTests.of(lines);
    }

    private static String settingOf(ServiceConfig service) {
        return "services." + service.key();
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
