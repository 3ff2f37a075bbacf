package registry.haproxy.render;

import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import registry.haproxy.config.BackendSection;
import registry.haproxy.config.ConfigTemplate;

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
 */
final class ConnectionLimits {
    /**
     * The most clients that are provided for besides those of the largest frontend. HAProxy allocates memory for each
     * descriptor that {@code maxconn} allows, and there can be hundreds of frontends.
     */
    private static final long MAX_FURTHER_CLIENTS = 65_536;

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
        if (links.count() == 0 || globalLimits(otherFiles).findAny().isPresent()) {
            return text;
        }
        // Conditional blocks can contain several limits.
        List<String> lines = globalLimits(text).toList();
        if (lines.isEmpty() || !lines.stream().allMatch(NUMERIC_LIMIT.asMatchPredicate())) {
            return text;
        }
        long configured =
                lines.stream().mapToLong(ConnectionLimits::value).max().orElseThrow();

        Map<String, String> frontends = ConfigTemplate.frontendSettings(otherFiles + text);
        frontends.keySet().removeIf(BackupLinks::isInternalFrontend);
        var limits = frontends.values().stream()
                .mapToLong(settings -> ownLimit(settings)
                        .filter(NUMERIC_LIMIT.asMatchPredicate())
                        .map(ConnectionLimits::value)
                        .orElse(configured))
                .summaryStatistics();
        long clients = Math.min(limits.getSum(), Math.max(0, limits.getMax()) + MAX_FURTHER_CLIENTS);
        long needed = clients * (1 + links.longestChain()) + links.count();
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
