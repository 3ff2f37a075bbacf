package registry.it.docs;

import static org.assertj.core.api.Assertions.assertThat;
import static registry.it.docs.Markdown.anchor;
import static registry.it.docs.Markdown.code;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Collectors;

/** Generates the reference page for the agent's configuration keys from {@code settings.txt}. */
final class AgentConfigurationPage {
    private static final String SOURCE = "registry-agent/src/main/resources/registry/agent/config/settings.txt";

    private static final String INTRODUCTION = """
            This page lists every key of the agent's configuration files, and the `registry agent` flag that sets it, if there is one.
            For the file formats and the order in which files and flags are merged, see [Configuration files](configuration-files.md).

            A key such as `ports.http` is written as `ports { http = 8500 }` in HCL and as `{"ports": {"http": 8500}}` in JSON.
            A duration is a string such as `"10s"` or `"1m30s"`. Keys that are marked *reloadable* take effect after `registry reload`;
            all other keys require a restart.
            """;

    /** The keys that most clusters set. They come first on the page and within their blocks. */
    private static final List<String> COMMON_KEYS = List.of(
            "server",
            "bootstrap_expect",
            "retry_join",
            "encrypt",
            "data_dir",
            "datacenter",
            "node_name",
            "bind_addr",
            "advertise_addr",
            "client_addr",
            "leave_on_terminate",
            "log_level",
            "services",
            "checks",
            "watches",
            "ui_config.enabled",
            "acl.enabled",
            "acl.default_policy",
            "telemetry.prometheus_retention_time");

    private static final String ALIAS_PREFIX = "Alias of ";

    /** A quoted literal, or a word that may be a configuration key because it contains an underscore or a dot. */
    private static final Pattern LITERAL_OR_KEY = Pattern.compile("\"([^\"]*)\"|\\b[a-z]+(?:[._][a-z0-9]+)+\\b");

    private static final Map<String, String> TYPE_NAMES = Map.ofEntries(
            Map.entry("text", "string"),
            Map.entry("bool", "boolean"),
            Map.entry("int", "integer"),
            Map.entry("service-port", "port"),
            Map.entry("texts", "list of strings"),
            Map.entry("text-map", "map of strings"),
            Map.entry("texts-map", "map of string lists"));

    /**
     * One configuration key, parsed from a line of {@code settings.txt}. The comment at the top of that file describes
     * the columns.
     */
    private record Setting(
            String section,
            List<String> names,
            String type,
            String defaultValue,
            String flag,
            String effect,
            String since,
            String description) {
        String key() {
            return (section.isEmpty() ? "" : section + ".") + names.getFirst();
        }

        String block() {
            return section.replaceFirst("\\..*", "");
        }

        int rank() {
            return COMMON_KEYS.contains(key()) ? COMMON_KEYS.indexOf(key()) : COMMON_KEYS.size();
        }

        boolean isAlias() {
            return description.startsWith(ALIAS_PREFIX);
        }

        boolean isIgnored() {
            return effect.equals("ignored") || effect.equals("missing");
        }

        boolean isRejected() {
            return effect.equals("rejected");
        }
    }

    private final List<Setting> settings = new ArrayList<>();
    private final Set<String> keys;

    AgentConfigurationPage(Path repository) throws IOException {
        String section = "";
        for (String line : Files.readAllLines(repository.resolve(SOURCE))) {
            if (line.startsWith("[")) {
                section = line.substring(1, line.indexOf(']'));
            } else if (!line.isBlank() && !line.startsWith("#")) {
                List<String> columns =
                        Arrays.stream(line.split("\\|", 7)).map(String::strip).toList();
                settings.add(new Setting(
                        section,
                        List.of(columns.get(0).split(" ", -1)),
                        columns.get(1),
                        columns.get(2),
                        columns.get(3),
                        columns.get(4),
                        columns.get(5),
                        columns.get(6)));
            }
        }
        settings.sort(Comparator.comparingInt(Setting::rank).thenComparing(Setting::key));
        keys = settings.stream().map(Setting::key).collect(Collectors.toSet());
    }

    String render() {
        var page = new Markdown("Agent configuration", SOURCE).paragraph(INTRODUCTION);
        page.heading(2, "Common keys").table(commonKeys(), "Key", "Purpose");
        settings.stream()
                .filter(setting -> !setting.isAlias() && !setting.isIgnored() && !setting.isRejected())
                .collect(Collectors.groupingBy(Setting::block, TreeMap::new, Collectors.toList()))
                .forEach((block, members) -> {
                    page.heading(2, block.isEmpty() ? "Top-level keys" : code(block) + " block");
                    members.forEach(setting -> page.heading(3, code(setting.key()))
                            .paragraph(properties(setting))
                            .paragraph(format(setting.description())));
                });
        page.heading(2, "Legacy aliases")
                .paragraph("These older Consul keys still work. Use the current key in new files.")
                .table(aliases(), "Key", "Flag", "Current key");
        page.heading(2, "Rejected keys")
                .paragraph(
                        "These Consul keys enable features that registry does not support."
                                + " If you set one of them to a non-default value, the agent fails to start."
                                + " If the key belongs to a service or check, the agent starts without that definition and logs a warning.")
                .table(reasons(settings.stream().filter(Setting::isRejected).toList()), "Key", "Reason");
        page.heading(2, "Ignored keys")
                .paragraph(
                        "These Consul keys have no effect. The agent accepts them so that existing files keep working."
                                + " The agent logs a warning if one of these keys has a non-default value."
                                + " To check your files, run `registry validate -from-consul DIRECTORY`.")
                .table(reasons(settings.stream().filter(Setting::isIgnored).toList()), "Key", "Reason");
        return page.toString();
    }

    private List<List<String>> commonKeys() {
        assertThat(keys).containsAll(COMMON_KEYS);
        return settings.stream()
                .limit(COMMON_KEYS.size())
                .map(setting -> List.of(
                        link(setting.key()), format(setting.description().replaceFirst("\\. .*", "."))))
                .toList();
    }

    private List<List<String>> aliases() {
        return settings.stream()
                .filter(Setting::isAlias)
                .map(setting -> List.of(
                        anchoredKey(setting),
                        setting.flag().isEmpty() ? "" : code("-" + setting.flag()),
                        format(setting.description()
                                .substring(ALIAS_PREFIX.length())
                                .replaceFirst("^(\\S+)\\.$", "$1"))))
                .toList();
    }

    private List<List<String>> reasons(List<Setting> unsupported) {
        return unsupported.stream()
                .map(setting -> List.of(anchoredKey(setting), format(setting.description()) + "."))
                .toList();
    }

    private static String anchoredKey(Setting setting) {
        return "<a id=\"%s\"></a>%s".formatted(anchor(setting.key()), code(setting.key()));
    }

    private static String link(String key) {
        return "[%s](#%s)".formatted(code(key), anchor(key));
    }

    private static String properties(Setting setting) {
        var parts = new ArrayList<String>();
        parts.add("**Type:** " + type(setting.type()));
        if (!setting.defaultValue().isEmpty()) {
            parts.add("**Default:** " + code(setting.defaultValue()));
        }
        if (!setting.flag().isEmpty()) {
            parts.add("**Flag:** " + code("-" + setting.flag()));
        }
        setting.names().stream().skip(1).forEach(alias -> parts.add("**Alias:** " + code(alias)));
        if (setting.effect().equals("reload")) {
            parts.add("*Reloadable*");
        }
        if (setting.since().equals("registry")) {
            parts.add("*Not in Consul*");
        }
        return String.join(" · ", parts);
    }

    private static String type(String column) {
        String[] words = column.replaceFirst("^positive ", "").split(" ", -1);
        String name = TYPE_NAMES.getOrDefault(words[0], words[0]);
        if (words.length == 1) {
            return name;
        }
        String block = "[%s](#%s-block)".formatted(code(words[1]), words[1]);
        return switch (name) {
            case "object" -> block + " block";
            case "list" -> "list of " + block + " blocks";
            default ->
                words[1].endsWith("..")
                        ? name + ", at least " + words[1].replace("..", "")
                        : name + ", " + words[1].replace("..", " to ");
        };
    }

    /** Formats quoted literals as code and links the names of other keys. */
    private String format(String description) {
        return LITERAL_OR_KEY.matcher(description).replaceAll(match -> {
            String word = match.group();
            String formatted = word;
            if (match.group(1) != null) {
                formatted = code(match.group(1));
            } else if (keys.contains(word)) {
                formatted = link(word);
            }
            return Matcher.quoteReplacement(formatted);
        });
    }
}
