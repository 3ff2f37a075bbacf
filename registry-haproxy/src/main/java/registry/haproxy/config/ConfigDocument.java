package registry.haproxy.config;

import com.fasterxml.jackson.core.JsonFactory;
import com.fasterxml.jackson.core.JsonParser;
import com.fasterxml.jackson.core.JsonProcessingException;
import com.fasterxml.jackson.core.JsonStreamContext;
import com.fasterxml.jackson.databind.DeserializationFeature;
import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import com.fasterxml.jackson.databind.exc.MismatchedInputException;
import com.fasterxml.jackson.dataformat.yaml.YAMLFactory;
import com.fasterxml.jackson.dataformat.yaml.YAMLParser;
import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;
import registry.api.json.Json;
import registry.common.os.DurableFiles;

/**
 * A YAML or JSON configuration file and the validation errors found in it, each with its line number. Not thread-safe.
 */
final class ConfigDocument {
    private final Path file;
    private final String text;
    private final JsonFactory factory;
    private final List<String> errors = new ArrayList<>();

    /** The first line of each value, by path. It is read at the first error. */
    private @Nullable Map<String, Integer> lines;

    ConfigDocument(Path file, String text) {
        this.file = file;
        this.text = text;
        this.factory = file.toString().endsWith(".json") ? new JsonFactory() : new YAMLFactory();
        factory.enable(JsonParser.Feature.STRICT_DUPLICATE_DETECTION);
    }

    JsonNode read() {
        try (JsonParser in = factory.createParser(text)) {
            while (in.nextToken() != null) {
                if (in instanceof YAMLParser yaml && yaml.isCurrentAlias()) {
                    addError(path(in.getParsingContext()), "YAML aliases are not supported");
                }
            }
            throwIfInvalid();
            return new ObjectMapper(factory)
                    .enable(DeserializationFeature.FAIL_ON_TRAILING_TOKENS)
                    .readTree(text);
        } catch (MismatchedInputException e) {
            throw new InvalidConfigException("%s:%d: found a second document; the file must contain only one"
                    .formatted(file, e.getLocation().getLineNr()));
        } catch (JsonProcessingException e) {
            String line = e.getLocation() == null ? "" : ":" + e.getLocation().getLineNr();
            throw new InvalidConfigException("%s%s: %s".formatted(file, line, LogSanitizer.of(describe(e), 200)));
        } catch (IOException e) {
            throw new InvalidConfigException(file + ": " + DurableFiles.reason(e));
        }
    }

    /** Omits the indented lines of a YAML error, which quote the file and can show the token. */
    private static String describe(JsonProcessingException error) {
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
        try (JsonParser in = factory.createParser(text)) {
            while (in.nextToken() != null) {
                found.putIfAbsent(
                        path(in.getParsingContext()), in.currentTokenLocation().getLineNr());
            }
        } catch (IOException e) {
            // Ignore the syntax error, which read() reports. Keep the lines that were found before the error.
        }
        return found;
    }

    private static String path(@Nullable JsonStreamContext context) {
        if (context == null || context.inRoot()) {
            return "";
        }
        String parent = path(context.getParent());
        if (context.inArray()) {
            return parent + "[" + context.getCurrentIndex() + "]";
        }
        return context.getCurrentName() == null ? parent : join(parent, context.getCurrentName());
    }

    static String join(String path, String key) {
        return path.isEmpty() ? LogSanitizer.of(key) : path + "." + LogSanitizer.of(key);
    }
}
