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
import java.util.List;
import org.jspecify.annotations.Nullable;
import registry.common.os.DurableFiles;

/** A YAML or JSON document, and the mistakes in it with their lines. */
final class ConfigDocument {
    private final Path file;
    private final String text;
    private final JsonFactory factory;
    private final List<String> problems = new ArrayList<>();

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
                    problem(path(in.getParsingContext()), "aliases are not understood here");
                }
            }
            refuseProblems();
            return new ObjectMapper(factory)
                    .enable(DeserializationFeature.FAIL_ON_TRAILING_TOKENS)
                    .readTree(text);
        } catch (MismatchedInputException e) {
            throw new InvalidConfigException(
                    "%s:%d: a second document, expected one"
                            .formatted(file, e.getLocation().getLineNr()));
        } catch (JsonProcessingException e) {
            String line = e.getLocation() == null ? "" : ":" + e.getLocation().getLineNr();
            throw new InvalidConfigException(
                    "%s%s: %s".formatted(file, line, LogSanitizer.of(e.getOriginalMessage())));
        } catch (IOException e) {
            throw new InvalidConfigException(file + ": " + DurableFiles.reason(e));
        }
    }

    /**
     * @param path as in {@code services.web.bind[0]}
     */
    void problem(String path, String what) {
        problems.add(file + ":" + line(path) + ": " + (path.isEmpty() ? "" : path + ": ") + what);
    }

    void refuseProblems() {
        if (!problems.isEmpty()) {
            throw new InvalidConfigException(problems);
        }
    }

    /** The line of the value at {@code path}, or of the innermost section that should have it. */
    private int line(String path) {
        int line = 1;
        String innermost = "";
        try (JsonParser in = factory.createParser(text)) {
            while (in.nextToken() != null) {
                String at = path(in.getParsingContext());
                boolean leads =
                        path.equals(at) || path.startsWith(at + ".") || path.startsWith(at + "[");
                if (leads && at.length() > innermost.length()) {
                    innermost = at;
                    line = in.currentTokenLocation().getLineNr();
                }
            }
        } catch (IOException e) {
            // The text ends early, which is a problem of its own.
        }
        return line;
    }

    private static String path(@Nullable JsonStreamContext at) {
        if (at == null || at.inRoot()) {
            return "";
        }
        String parent = path(at.getParent());
        if (at.inArray()) {
            return parent + "[" + at.getCurrentIndex() + "]";
        }
        return at.getCurrentName() == null ? parent : join(parent, at.getCurrentName());
    }

    static String join(String path, String key) {
        return path.isEmpty() ? LogSanitizer.of(key) : path + "." + LogSanitizer.of(key);
    }
}
