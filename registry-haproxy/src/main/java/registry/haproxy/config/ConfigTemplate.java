package registry.haproxy.config;

import java.util.ArrayList;
import java.util.Collection;
import java.util.HashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.function.BinaryOperator;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * A user-written {@code haproxy.cfg} into which the controller inserts generated lines. A line that contains only
 * {@code @global}, {@code @defaults}, {@code @frontends}, {@code @backend KEY} or {@code @servers KEY} is a directive
 * and is replaced by generated lines. If the file has no {@code @global} directive, the directive is added at the end
 * of the last global section. If the file has no global section either, a global section with the directive is added at
 * the top.
 *
 * @param text the text of the template. It contains no unknown directives, and no control characters other than tabs
 *     and newlines.
 */
public record ConfigTemplate(String text) {
    private static final Pattern DIRECTIVE =
            Pattern.compile("\\s*@(?<word>[a-z]+)(?:\\s+(?<key>[^\\s#]+))?\\s*(?:#.*)?");
    private static final Pattern SECTION =
            Pattern.compile("^\\s*(global|defaults|frontend|backend|listen|peers|resolvers|userlist|mailers|program"
                    + "|cache|ring|http-errors|fcgi-app|log-forward|log-profile|crt-store|traces|acme)"
                    + "(?=\\s|$)(\\s+[^\\s#]+)?");

    private static final Pattern SECTION_START = Pattern.compile("(?m)(?=" + SECTION + ")");

    private static final Pattern DEFAULTS_HEADER = Pattern.compile("(?m)^[ \\t]*defaults([ \\t].*)?\\n");

    /** The part of a line that precedes its comment. A quoted or escaped {@code #} starts no comment. */
    private static final Pattern BEFORE_COMMENT = Pattern.compile("(?:\"(?:\\\\.|[^\"])*+\"|'[^']*'|\\\\.|[^#])*+");

    /** The character to which a byte that is not valid UTF-8 has been decoded. */
    private static final String INVALID_BYTE = "\ufffd";

    /** The word of a directive. Only {@link #withInternalSections} adds the last two. */
    public enum Directive {
        GLOBAL,
        DEFAULTS,
        FRONTENDS,
        BACKEND,
        SERVERS,
        ISOLATED,
        INTERNAL
    }

    /** A line with a directive and its argument, which is the key of a service. */
    private record DirectiveLine(
            Directive directive, @Nullable String key) {
        /** Parses a line of a valid template. */
        static Optional<DirectiveLine> parse(String line) {
            Matcher match = DIRECTIVE.matcher(line);
            return match.matches()
                    ? Optional.of(new DirectiveLine(
                            Directive.valueOf(match.group("word").toUpperCase(Locale.ROOT)), match.group("key")))
                    : Optional.empty();
        }
    }

    /** A function that returns the lines that replace a template directive. */
    public interface DirectiveExpander {
        String expand(Directive directive, @Nullable String key);
    }

    /**
     * Parses and validates a template.
     *
     * @throws InvalidConfigException if the template is invalid; each error includes the file name and line number
     */
    static ConfigTemplate of(String file, String text) {
        List<String> problems = new ArrayList<>();
        List<String> lines = new ArrayList<>();
        List<String> sections = sections(text);
        boolean global = false;
        int lineNumber = 0;
        for (String line : text.split("\n", -1)) {
            lineNumber++;
            String location = file + ":" + lineNumber + ": ";
            if (line.chars().anyMatch(c -> (c < ' ' && c != '\t') || c == 127)) {
                problems.add(location + "control characters are not allowed");
                continue;
            }
            Matcher content = BEFORE_COMMENT.matcher(line);
            if (content.lookingAt() && content.group().contains(INVALID_BYTE)) {
                problems.add(location + "the line is not valid UTF-8; convert the file, or write the byte as \\xNN");
            }
            Matcher directive = DIRECTIVE.matcher(line);
            if (directive.matches()) {
                String problem = validateDirective(
                        directive.group("word"), directive.group("key"), sections.get(lineNumber - 1));
                if (problem != null) {
                    problems.add(location + problem);
                }
                global |= directive.group("word").equals("global");
            }
            String name = sections.get(lineNumber - 1).replaceFirst(".* ", "");
            if (line.matches("\\s*server\\s+srv\\d+\\s.*") && hasServersDirective(text, name)) {
                problems.add(location + "server names of the form srvN are reserved for @servers; rename this server");
            }
            if (!line.strip().startsWith("#") && line.contains("{{")) {
                problems.add(location
                        + "\"{{\" template syntax is not supported; use @servers KEY for the "
                        + "servers of a service, and \"${NAME}\" for an environment variable");
            }
            lines.add(line);
        }
        if (!problems.isEmpty()) {
            throw new InvalidConfigException(problems);
        }
        if (!global) {
            int end = endOfGlobalSection(lines, sections);
            lines.addAll(end, end == 0 ? List.of("global", "@global") : List.of("@global"));
        }
        return new ConfigTemplate(String.join("\n", lines));
    }

    /**
     * Returns the index after the last global section, or 0 if there is none. An {@code .if} block that opens in that
     * section and continues in the next is left out.
     */
    private static int endOfGlobalSection(List<String> lines, List<String> sections) {
        int end = sections.lastIndexOf("global") + 1;
        int depth = 0;
        for (int i = end - 1; i >= 0 && sections.get(i).equals("global"); i--) {
            depth += (int) (count(lines.get(i), ".endif") - count(lines.get(i), ".if "));
            if (depth < 0) {
                end = i;
                depth = 0;
            }
        }
        return end;
    }

    /** Returns, for each line, the header of the section that contains it, such as {@code listen web}. */
    private static List<String> sections(String text) {
        List<String> sections = new ArrayList<>();
        String section = "";
        for (String line : text.split("\n", -1)) {
            Matcher header = SECTION.matcher(line);
            if (header.find()) {
                section = header.group().strip().replaceAll("\\s+", " ");
            }
            sections.add(section);
        }
        return sections;
    }

    /**
     * Replaces each section of an HAProxy configuration.
     *
     * @param edit receives a header, such as {@code listen web}, and the text of the section including its header
     */
    public static String editSections(String text, BinaryOperator<String> edit) {
        return SECTION_START
                .splitAsStream(text)
                .map(section -> edit.apply(sections(section).getFirst(), section))
                .collect(Collectors.joining());
    }

    /**
     * Returns the effective settings of each {@code backend} and {@code listen} section of an HAProxy configuration, by
     * section name. Each value is the text of the inherited {@code defaults} section, followed by the text of the
     * section itself.
     */
    public static Map<String, String> settings(String text) {
        return settings(text, "backend|listen");
    }

    /** Returns the {@link #settings} of each {@code frontend} and {@code listen} section. */
    public static Map<String, String> frontendSettings(String text) {
        return settings(text, "frontend|listen");
    }

    private static Map<String, String> settings(String text, String kinds) {
        Map<String, String> settings = new HashMap<>();
        Map<String, String> namedDefaults = new HashMap<>();
        String lastDefaults = "";
        for (String section : SECTION_START.split(text)) {
            String header = section.lines().findFirst().orElse("").replaceFirst("#.*", "");
            List<String> words = List.of(header.strip().split("\\s+"));
            int from = words.indexOf("from") + 1;
            boolean isDefaults = words.getFirst().equals("defaults");
            String effective = (isDefaults ? "" : lastDefaults) + section;
            if (from > 0 && from < words.size()) {
                effective = namedDefaults.getOrDefault(words.get(from), "") + section;
            }
            if (isDefaults) {
                lastDefaults = effective;
                namedDefaults.put(words.size() > 1 ? words.get(1) : "", effective);
            } else if (words.size() > 1 && words.getFirst().matches(kinds)) {
                settings.put(words.get(1), effective);
            }
        }
        return settings;
    }

    private static @Nullable String validateDirective(String word, @Nullable String key, String section) {
        return switch (word) {
            case "global", "defaults", "frontends" -> key == null ? null : "@" + word + " does not take an argument";
            case "backend", "servers" -> {
                if (key == null) {
                    yield "@" + word + " requires the key of a service (its name under \"services\") as an argument";
                }
                yield word.equals("backend") || section.endsWith(" " + key)
                        ? null
                        : "@servers %s is in section \"%s\", but the section name must be the same as the argument of @servers"
                                .formatted(LogSanitizer.of(key), section);
            }
            default ->
                "@" + LogSanitizer.of(word) + " is not one of @global, @defaults, @frontends, @backend, @servers";
        };
    }

    /**
     * Returns a copy of the template with the missing frontend and backend directives added. If {@code @frontends} is
     * missing, it is appended. A {@code @backend} directive is appended for each given service that has neither a
     * {@code @backend} nor a {@code @servers} directive.
     */
    public ConfigTemplate withServices(Collection<String> services) {
        Set<String> placed = serviceDirectives().keySet();
        var extended = new StringBuilder(text);
        if (!has(Directive.FRONTENDS)) {
            extended.append("\n@frontends");
        }
        services.stream()
                .filter(key -> !placed.contains(key))
                .forEach(key -> extended.append("\n@backend ").append(key));
        return new ConfigTemplate(extended.toString());
    }

    /**
     * Returns a copy of the template with a directive that marks where the controller's internal frontends are
     * generated. If possible, the position is chosen so that these frontends do not inherit the user's
     * {@code defaults}.
     *
     * <p>Normally, {@code @isolated} is inserted before the user's first {@code defaults} section. The internal
     * frontends can then have their own {@code defaults} section. The generated section does not affect the rest of the
     * file, because the user's {@code defaults} section follows and replaces it.
     *
     * <p>If the template has no {@code defaults} section, or if the first one is inside an {@code .if} block,
     * {@code @internal} is appended to the template instead.
     */
    public ConfigTemplate withInternalSections() {
        Matcher header = DEFAULTS_HEADER.matcher(text);
        if (header.find()) {
            String before = text.substring(0, header.start());
            if (count(before, ".if ") == count(before, ".endif")) {
                return new ConfigTemplate(before + "@isolated\n" + text.substring(header.start()));
            }
        }
        return new ConfigTemplate(text + "\n@internal");
    }

    private static long count(String text, String prefix) {
        return text.lines().filter(line -> line.strip().startsWith(prefix)).count();
    }

    /** Returns the {@code @backend} or {@code @servers} directive of each service in the template, by key. */
    public Map<String, Directive> serviceDirectives() {
        Map<String, Directive> directives = new TreeMap<>();
        directives().filter(line -> line.key() != null).forEach(line -> directives.put(line.key(), line.directive()));
        return directives;
    }

    public boolean has(Directive directive) {
        return directives().anyMatch(line -> line.directive() == directive);
    }

    private Stream<DirectiveLine> directives() {
        return text.lines().flatMap(line -> DirectiveLine.parse(line).stream());
    }

    /** Searches a text that has not been validated yet. */
    private static boolean hasServersDirective(String text, String key) {
        return text.lines()
                .map(DIRECTIVE::matcher)
                .filter(Matcher::matches)
                .anyMatch(match -> match.group("word").equals("servers") && key.equals(match.group("key")));
    }

    /** Returns the lines of all global sections. */
    public List<String> global() {
        List<String> lines = List.of(text.split("\n", -1));
        List<String> sections = sections(text);
        return IntStream.range(0, lines.size())
                .filter(i -> sections.get(i).equals("global"))
                .mapToObj(lines::get)
                .toList();
    }

    public String render(DirectiveExpander expander) {
        var out = new StringBuilder();
        for (String line : text.lines().toList()) {
            out.append(DirectiveLine.parse(line)
                    .map(found -> expander.expand(found.directive(), found.key()))
                    .orElse(line + "\n"));
        }
        return out.toString();
    }
}
