package registry.haproxy.config;

import java.util.List;
import java.util.Optional;
import java.util.function.Predicate;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * The directives that apply to a {@code backend} or {@code listen} section, without comments and with single spaces
 * between words.
 *
 * @param inherited the lines that the section inherits from {@code defaults}
 * @param declared the lines of the section itself
 */
public record BackendSection(List<String> inherited, List<String> declared) {

    /** The first word of the line that marks the position of the generated servers. */
    public static final String SERVERS = "@servers";

    private static final Pattern COMMENT = Pattern.compile("(^|\\s)#.*");
    private static final Pattern SPACES = Pattern.compile("\\s+");
    private static final Pattern BACKUP =
            Pattern.compile("(default-server|server(-template)? \\S+ \\S+)( .*)? backup( .*)?");
    private static final Pattern CHECK =
            Pattern.compile("(option (httpchk|smtpchk|ssl-hello-chk|(?!log-)\\S+-check)|(http|tcp)-check)( .*)?");

    /**
     * Parses the text that {@link ConfigTemplate#settings} returns for a section. Lines before the {@code backend} or
     * {@code listen} header are treated as inherited from {@code defaults}.
     */
    public static BackendSection of(String settings) {
        List<String> lines = settings.lines().map(BackendSection::normalize).toList();
        int start = 0;
        while (start < lines.size()
                && !startsWith(lines.get(start), "backend")
                && !startsWith(lines.get(start), "listen")) {
            start++;
        }
        return new BackendSection(lines.subList(0, start), lines.subList(start, lines.size()));
    }

    private static String normalize(String line) {
        return SPACES.matcher(COMMENT.matcher(line).replaceFirst("").strip()).replaceAll(" ");
    }

    private static boolean startsWith(String line, String words) {
        return line.equals(words) || line.startsWith(words + " ");
    }

    /**
     * Returns the lines that start with the given words. Lines from the {@code defaults} section come before the lines
     * of the section itself.
     */
    public Stream<String> lines(String words) {
        return Stream.concat(inherited.stream(), declared.stream()).filter(line -> startsWith(line, words));
    }

    /**
     * Returns the last line that starts with the given words. For a single-valued directive such as {@code mode}, this
     * is the line that takes effect in HAProxy.
     */
    public Optional<String> last(String words) {
        return lines(words).reduce((_, later) -> later);
    }

    public boolean has(String words) {
        return lines(words).findAny().isPresent();
    }

    /** Returns the number of inherited and declared directives, without the section headers. */
    public long directiveCount() {
        return Stream.concat(inherited.stream(), declared.stream().skip(1))
                .filter(line -> !line.isEmpty() && !startsWith(line, "defaults") && !startsWith(line, SERVERS))
                .count();
    }

    public boolean isHttp() {
        return last("mode").orElse("").equals("mode http");
    }

    /** Returns a test for the {@code use_backend} and {@code default_backend} lines that can select a backend. */
    public static Predicate<String> canSelect(String backend) {
        return Pattern.compile("_backend +[\"']?(\\S*%|" + Pattern.quote(backend) + "(?![\\w.-]))")
                .asPredicate();
    }

    /** Returns whether a cookie or a stick table ties clients to servers. */
    public boolean hasPersistence() {
        return has("cookie") || has("stick");
    }

    /** Returns whether one of the user's own servers is a backup. */
    public boolean hasBackupServer() {
        return declared.stream().anyMatch(BACKUP.asMatchPredicate());
    }

    /** Returns whether a line declares a backup server. */
    public static boolean isBackupServer(String line) {
        String normalized = normalize(line);
        return normalized.startsWith("server") && BACKUP.matcher(normalized).matches();
    }

    /** Returns the lines that follow the generated servers. */
    public Stream<String> afterServers() {
        return declared.stream().dropWhile(line -> !line.equals(SERVERS)).skip(1);
    }

    /** Returns the {@code default-server} options that precede the generated servers, each preceded by a space. */
    public String defaultServerOptions() {
        return Stream.concat(inherited.stream(), declared.stream().takeWhile(line -> !startsWith(line, SERVERS)))
                .filter(line -> startsWith(line, "default-server"))
                .map(line -> line.substring("default-server".length()))
                .collect(Collectors.joining());
    }

    /** Returns the {@link #defaultServerOptions}, followed by a service's {@code server_options}. */
    public String serverOptions(String own) {
        return defaultServerOptions() + " " + normalize(own);
    }

    /** Returns whether server options contain a flag, such as {@code ssl}, and no later {@code no-} form of it. */
    public static boolean enables(String options, String flag) {
        List<String> words = List.of(options.split(" "));
        return words.lastIndexOf(flag) > words.lastIndexOf("no-" + flag);
    }

    /**
     * Returns whether the section configures a protocol-level health check, such as {@code option httpchk}. Lines that
     * are inherited from the {@code defaults} section are not considered.
     */
    public boolean definesCheck() {
        return declared.stream().anyMatch(CHECK.asMatchPredicate());
    }

    /** Returns whether a line selects the protocol of the health check, as {@code option httpchk} does. */
    public static boolean selectsCheck(String line) {
        return startsWith(line, "option") && CHECK.matcher(line).matches();
    }

    /**
     * Returns the lines that configure a protocol-level health check, such as {@code option httpchk}. These are the
     * section's own lines if it has any, and otherwise the lines from its {@code defaults} section. The list is empty
     * if neither section has such lines.
     */
    public List<String> checkLines() {
        return (definesCheck() ? declared : inherited)
                .stream().filter(CHECK.asMatchPredicate()).toList();
    }
}
