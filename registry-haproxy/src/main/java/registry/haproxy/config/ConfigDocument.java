package registry.haproxy.config;

import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;
import registry.api.json.Json;
import tools.jackson.core.JacksonException;
import tools.jackson.core.JsonParser;
import tools.jackson.core.StreamReadFeature;
import tools.jackson.core.TokenStreamContext;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.ObjectMapper;
import tools.jackson.databind.cfg.MapperBuilder;
import tools.jackson.databind.exc.MismatchedInputException;
import tools.jackson.databind.json.JsonMapper;
import tools.jackson.dataformat.yaml.YAMLMapper;
import tools.jackson.dataformat.yaml.YAMLParser;

/**
 * A YAML or JSON configuration file and the validation errors found in it, each with its line number. Not thread-safe.
 */
final class ConfigDocument {
    private final Path file;
    private final String text;
    private final ObjectMapper mapper;
    private final List<String> errors = new ArrayList<>();

    /** The first line of each value, by path. It is read at the first error. */
    private @Nullable Map<String, Integer> lines;

    ConfigDocument(Path file, String text) {
        this.file = file;
        this.text = text;
        MapperBuilder<?, ?> format =
                file.toString().endsWith(".json") ? JsonMapper.builder() : YAMLMapper.builder(new Yaml11Factory());
        this.mapper =
                format.enable(StreamReadFeature.STRICT_DUPLICATE_DETECTION).build();
    }

    JsonNode read() {
        try (JsonParser in = mapper.createParser(text)) {
            while (in.nextToken() != null) {
                if (in instanceof YAMLParser yaml && yaml.isCurrentAlias()) {
                    addError(path(in.streamReadContext()), "YAML aliases are not supported");
                }
            }
            throwIfInvalid();
            return mapper.readTree(text);
        } catch (MismatchedInputException e) {
            throw new InvalidConfigException("%s:%d: found a second document; the file must contain only one"
                    .formatted(file, e.getLocation().getLineNr()));
        } catch (JacksonException e) {
            String line = e.getLocation() == null ? "" : ":" + e.getLocation().getLineNr();
            throw new InvalidConfigException("%s%s: %s".formatted(file, line, LogSanitizer.of(describe(e), 200)));
        }
    }

    /** Omits the indented lines of a YAML error, which quote the file and can show the token. */
    private static String describe(JacksonException error) {
        return Json.withoutUnquotedWord(Json.message(error))
                .lines()
                .filter(line -> !line.isEmpty() && !line.startsWith(" "))
                .collect(Collectors.joining(": "));
    }

    /**
     * Records a validation error.
     *
     * @param path the location of the invalid value, such as {@code services.web.bind[0]}
     */
    void addError(String path, String message) {
        errors.add(file + ":" + lineNumber(path) + ": " + (path.isEmpty() ? "" : path + ": ") + message);
    }

    /** Throws an {@link InvalidConfigException} that lists the recorded errors, if there are any. */
    void throwIfInvalid() {
        if (!errors.isEmpty()) {
            throw new InvalidConfigException(errors);
        }
    }

    /**
     * Returns the line number of the value at {@code path} or, if the value is missing, of its innermost enclosing
     * section.
     */
    private int lineNumber(String path) {
        if (lines == null) {
            lines = readLineNumbers();
        }
        String section = path;
        while (!section.isEmpty() && !lines.containsKey(section)) {
            section = section.substring(0, Math.max(0, Math.max(section.lastIndexOf('.'), section.lastIndexOf('['))));
        }
        return section.isEmpty() ? 1 : lines.getOrDefault(section, 1);
    }

    private Map<String, Integer> readLineNumbers() {
        Map<String, Integer> found = new HashMap<>();
        try (JsonParser in = mapper.createParser(text)) {
            while (in.nextToken() != null) {
                found.putIfAbsent(
                        path(in.streamReadContext()), in.currentTokenLocation().getLineNr());
            }
        } catch (JacksonException e) {
            // Ignore the syntax error, which read() reports. Keep the lines that were found before the error.
        }
        return found;
    }

    private static String path(@Nullable TokenStreamContext context) {
        if (context == null || context.inRoot()) {
            return "";
        }
        String parent = path(context.getParent());
        if (context.inArray()) {
            return parent + "[" + context.getCurrentIndex() + "]";
        }
        return context.currentName() == null ? parent : join(parent, context.currentName());
    }

    static String join(String path, String key) {
        return path.isEmpty() ? LogSanitizer.of(key) : path + "." + LogSanitizer.of(key);
    }
}
