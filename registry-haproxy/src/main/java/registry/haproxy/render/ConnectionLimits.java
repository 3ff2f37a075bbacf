package registry.haproxy.render;

import java.util.List;
import java.util.LongSummaryStatistics;
import java.util.Map;
import java.util.Optional;
import java.util.function.Supplier;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import registry.haproxy.config.BackendSection;
import registry.haproxy.config.ConfigTemplate;
import registry.haproxy.config.LogSanitizer;

/**
 * Reserves connections for {@link BackupLinks}.
 *
 * <p>HAProxy counts the connection of each link that a request crosses, and that of each probe, against the global
 * {@code maxconn}. If clients could use up that limit, none of their requests would reach a backup. Only the limits of
 * the frontends can prevent that, so the configuration is adjusted as follows:
 *
 * <ol>
 *   <li>A frontend without a {@code maxconn} gets the configured global one, which is also HAProxy's default. A
 *       frontend in another file can only inherit it from a {@code defaults} section.
 *   <li>The global limit is raised until every client can cross the longest chain of links.
 *   <li>The connections that clients and probes cannot use are divided among the links of that chain. The number of
 *       clients would be too low a limit, because an HTTP/2 client needs a connection for each of its requests.
 * </ol>
 *
 * <p>A global limit that cannot be raised is {@linkplain #error rejected} if it is too low.
 */
final class ConnectionLimits {
    /**
     * The most clients that are provided for besides those of the largest frontend. HAProxy allocates memory for each
     * descriptor that {@code maxconn} allows, and there can be hundreds of frontends.
     */
    private static final long MAX_FURTHER_CLIENTS = 65_536;

    /**
     * The clients that a fixed global limit must provide for in all frontends without a limit, whose load is unknown.
     * This is the default of {@code max_connections}.
     */
    private static final long ASSUMED_CLIENTS = 4096;

    private static final Pattern VARIABLE = Pattern.compile("\\$\\{?(\\w+)(?:-(\\d+))?}?");
    private static final Pattern NUMERIC_LIMIT = Pattern.compile("maxconn [1-9]\\d{0,8}");
    private static final Pattern GLOBAL_LIMIT = Pattern.compile("(?m)^([ \\t]*)maxconn\\s.*");
    private static final Pattern STRICT_LIMITS = Pattern.compile("(?m)^[ \\t]*(no[ \\t]+)?strict-limits\\b.*\\n");
    private static final Pattern DEFAULTS_WITHOUT_PARENT =
            Pattern.compile("\\s*defaults(?=\\s)(?![^#\\n]*[ \\t]from\\s)");

    private ConnectionLimits() {}

    /**
     * Returns the text of {@code haproxy.cfg} with adjusted limits. Returns it unchanged if there is no link, or if the
     * global limit is not a number in that text. HAProxy ignores a second global {@code maxconn}, so the limit of
     * another file cannot be raised.
     */
    static String reserveForLinks(String text, String otherFiles, BackupLinks links) {
        if (links.count() == 0 || isFixed(text, otherFiles)) {
            return text;
        }
        // Conditional blocks can contain several limits.
        List<String> lines = globalLimits(text).toList();
        if (lines.isEmpty()) {
            return text;
        }
        long configured =
                lines.stream().mapToLong(ConnectionLimits::value).max().orElseThrow();

        Map<String, String> frontends = clientFrontends(otherFiles + text);
        var limits = frontends.values().stream()
                .mapToLong(settings -> ownLimit(settings)
                        .filter(NUMERIC_LIMIT.asMatchPredicate())
                        .map(ConnectionLimits::value)
                        .orElse(configured))
                .summaryStatistics();
        long clients = clients(limits);
        long needed = needed(clients, links);
        long perLink = (Math.max(needed, configured) - clients - links.count()) / links.longestChain();

        return ConfigTemplate.editSections(text, (header, section) -> {
            String name = header.replaceFirst("^(frontend|listen) ", "");
            if (header.equals("global")) {
                return needed > configured ? withGlobalLimit(section, needed) : section;
            } else if (!otherFiles.isEmpty()
                    && DEFAULTS_WITHOUT_PARENT.matcher(section).lookingAt()) {
                // The user's own limit follows this line, and overrides it.
                return withLimit(section, configured);
            } else if (name.equals(header)) {
                return section;
            } else if (BackupLinks.isInternalFrontend(name)) {
                return withLimit(section, perLink);
            }
            return ownLimit(frontends.getOrDefault(name, "")).isEmpty() ? withLimit(section, configured) : section;
        });
    }

    /**
     * Returns why a global limit that cannot be raised leaves no room for a failover, or empty if it does or its value
     * is unknown.
     *
     * @param environment supplies the variables of the running HAProxy, or an empty map if they are unknown
     */
    static Optional<String> error(
            String text, String otherFiles, BackupLinks links, Supplier<Map<String, String>> environment) {
        if (!isFixed(text, otherFiles)) {
            return Optional.empty();
        }
        // The running HAProxy does not have the values that an edit sets.
        Map<String, String> variables = text.contains("setenv ") ? Map.of() : environment.get();
        List<String> frontendLines = clientFrontends(otherFiles + text).values().stream()
                .map(settings -> ownLimit(settings).orElse("maxconn 0"))
                .toList();
        if (frontendLines.stream().anyMatch(line -> line.contains("$") && resolve(line, variables) == 0)) {
            return Optional.empty();
        }
        List<Long> limits =
                frontendLines.stream().map(line -> resolve(line, variables)).toList();
        long clients = clients(limits.stream().mapToLong(Long::longValue).summaryStatistics())
                + (limits.contains(0L) ? ASSUMED_CLIENTS : 0);
        long needed = needed(clients, links);
        List<String> lines = globalLimits(otherFiles + text).toList();
        if (lines.stream().map(line -> resolve(line, variables)).anyMatch(limit -> limit == 0 || limit >= needed)) {
            return Optional.empty();
        }
        boolean isInOtherFile = globalLimits(otherFiles).findAny().isPresent();
        return Optional.of(("the global line '%s'%s leaves too few connections for a failover to a backup, and cannot"
                        + " be raised automatically; replace it with haproxy.max_connections, raise it to %d, or give"
                        + " each frontend a lower maxconn, and then reload registry-haproxy")
                .formatted(LogSanitizer.of(lines.getFirst()), isInOtherFile ? " in haproxy.files" : "", needed));
    }

    /** Returns the number in a {@code maxconn} line, or 0 if it is unknown. */
    private static long resolve(String line, Map<String, String> variables) {
        String value = line.replaceAll("^maxconn |[\"']", "");
        Matcher variable = VARIABLE.matcher(value);
        if (variable.matches() && !variables.isEmpty()) {
            value = variables.getOrDefault(variable.group(1), variable.group(2));
        }
        return value != null && value.matches("\\d{1,9}") ? Long.parseLong(value) : 0;
    }

    private static boolean isFixed(String text, String otherFiles) {
        return globalLimits(otherFiles).findAny().isPresent()
                || !globalLimits(text).allMatch(NUMERIC_LIMIT.asMatchPredicate());
    }

    private static Map<String, String> clientFrontends(String text) {
        Map<String, String> frontends = ConfigTemplate.frontendSettings(text);
        frontends.keySet().removeIf(BackupLinks::isInternalFrontend);
        return frontends;
    }

    private static long clients(LongSummaryStatistics limits) {
        return Math.min(limits.getSum(), Math.max(0, limits.getMax()) + MAX_FURTHER_CLIENTS);
    }

    private static long needed(long clients, BackupLinks links) {
        return clients * (1 + links.longestChain()) + links.count();
    }

    private static Stream<String> globalLimits(String text) {
        return BackendSection.of(String.join("\n", new ConfigTemplate(text).global()))
                .lines("maxconn");
    }

    private static Optional<String> ownLimit(String settings) {
        return BackendSection.of(settings).last("maxconn");
    }

    private static long value(String line) {
        return Long.parseLong(line.substring("maxconn ".length()));
    }

    private static String withLimit(String section, long limit) {
        return section.replaceFirst("\\S.*\\n", "$0    maxconn " + limit + "\n");
    }

    /** The open file limit may suffice only for the configured number, and HAProxy must still start. */
    private static String withGlobalLimit(String section, long limit) {
        return GLOBAL_LIMIT
                .matcher(STRICT_LIMITS.matcher(section).replaceAll(""))
                .replaceAll("$1maxconn " + limit + "\n$1no strict-limits");
    }
}
