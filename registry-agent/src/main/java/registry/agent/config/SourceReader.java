package registry.agent.config;

import static registry.agent.config.ConfigException.throwIf;

import java.io.IOException;
import java.io.InputStream;
import java.nio.charset.StandardCharsets;
import java.nio.file.FileSystemException;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.List;
import java.util.function.Consumer;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import registry.api.json.Json;
import registry.common.hcl.HclParser;
import registry.common.os.DurableFiles;
import registry.common.os.TextFiles;
import tools.jackson.core.JacksonException;
import tools.jackson.core.exc.UnexpectedEndOfInputException;
import tools.jackson.databind.DeserializationFeature;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.ObjectReader;
import tools.jackson.databind.node.JsonNodeFactory;

/** Finds configuration files and parses their JSON or HCL. */
final class SourceReader {
    /** The size limit of a file. It keeps a stray file, such as a KV export, from exhausting the heap in a reload. */
    private static final int MAX_FILE_BYTES = 8 << 20;

    private static final ObjectReader READER =
            Json.mapper().reader().with(DeserializationFeature.FAIL_ON_TRAILING_TOKENS);

    private final String format;
    private final Consumer<String> warnings;

    /** The content of one source. {@code file} is null unless the content was read from a file. */
    record Source(String name, @Nullable Path file, boolean isHcl, JsonNode tree) {}

    SourceReader(String format, Consumer<String> warnings) {
        throwIf(
                !format.isEmpty() && !format.equals("json") && !format.equals("hcl"),
                "-config-format must be either 'hcl' or 'json'");
        this.format = format;
        this.warnings = warnings;
    }

    /**
     * Returns the file itself, or the files of a directory in the byte order of their names. Subdirectories are not
     * searched. Files of an unknown format are skipped with a single warning.
     */
    List<String> files(String path) {
        Path file = Settings.path("config", path);
        // The JDK takes an empty path for the working directory.
        if (path.isEmpty() || !Files.exists(file)) {
            throw openFailed(path, new NoSuchFileException(path));
        }
        List<String> files = Files.isDirectory(file)
                ? entries(file, path).stream()
                        .filter(entry -> !Files.isDirectory(entry))
                        .map(entry -> entry.normalize().toString())
                        .toList()
                : List.of(path);
        List<String> skipped =
                files.stream().filter(name -> !hasKnownFormat(name)).toList();
        if (!skipped.isEmpty()) {
            warnings.accept("skipping file%s %s, extension must be .hcl or .json, or config format must be set"
                    .formatted(skipped.size() == 1 ? "" : "s", String.join(", ", skipped)));
        }
        return files.stream().filter(this::hasKnownFormat).toList();
    }

    private boolean hasKnownFormat(String name) {
        return !format.isEmpty() || name.endsWith(".hcl") || name.endsWith(".json");
    }

    private static List<Path> entries(Path directory, String name) {
        try (Stream<Path> entries = Files.list(directory)) {
            return entries.sorted((a, b) -> Arrays.compareUnsigned(
                            a.getFileName().toString().getBytes(StandardCharsets.UTF_8),
                            b.getFileName().toString().getBytes(StandardCharsets.UTF_8)))
                    .toList();
        } catch (IOException e) {
            throw new ConfigException(
                    "config: Readdir failed on %s. open %s: %s".formatted(name, name, DurableFiles.reason(e)));
        }
    }

    Source read(String name) {
        byte[] text = text(name).getBytes(StandardCharsets.UTF_8);
        boolean hcl = format.isEmpty() ? name.endsWith(".hcl") : format.equals("hcl");
        return new Source(name, Path.of(name), hcl, hcl ? parseHcl(name, text) : parse(name, text));
    }

    /** Limits the read instead of checking the file's size, because a pipe has no size and a file can grow. */
    private static byte[] bytes(String name) {
        try (InputStream in = Files.newInputStream(Settings.path("config", name))) {
            byte[] bytes = in.readNBytes(MAX_FILE_BYTES + 1);
            throwIf(
                    bytes.length > MAX_FILE_BYTES,
                    "failed to read %s: a configuration file is limited to %d MiB; split the file, or move it out of the configuration directory",
                    name,
                    MAX_FILE_BYTES >> 20);
            return bytes;
        } catch (IOException e) {
            throw openFailed(name, e);
        }
    }

    private static String text(String name) {
        try {
            return TextFiles.decode(bytes(name), name);
        } catch (FileSystemException e) {
            throw new ConfigException("failed to parse " + DurableFiles.explain(e));
        }
    }

    /** Parses HCL, which can also have JSON syntax. An error includes the line and column. */
    static JsonNode parseHcl(String name, byte[] text) {
        try {
            return HclParser.parse(new String(text, StandardCharsets.UTF_8));
        } catch (HclParser.SyntaxException e) {
            throw new ConfigException(
                    "failed to parse %s:%d:%d: %s".formatted(name, e.line(), e.column(), e.getMessage()));
        }
    }

    private static ConfigException openFailed(String name, IOException cause) {
        return new ConfigException(
                "config: Open failed on %s. open %s: %s".formatted(name, name, DurableFiles.reason(cause)));
    }

    /** Parses JSON. Returns an empty object if the input is empty. */
    static JsonNode parse(String name, byte[] text) {
        try {
            JsonNode tree = READER.readTree(text);
            return tree.isMissingNode() ? JsonNodeFactory.instance.objectNode() : tree;
        } catch (JacksonException e) {
            String message = e instanceof UnexpectedEndOfInputException ? "unexpected end of JSON input" : describe(e);
            throw new ConfigException("failed to parse %s: %s%s".formatted(name, message, position(e, text)));
        }
    }

    private static String describe(JacksonException e) {
        String message = Json.withoutUnquotedWord(Json.message(e));
        return Character.toLowerCase(message.charAt(0)) + message.substring(1);
    }

    private static String position(JacksonException e, byte[] text) {
        boolean isMultiline = new String(text, StandardCharsets.UTF_8).strip().indexOf('\n') >= 0;
        if (e instanceof UnexpectedEndOfInputException && !isMultiline) {
            return ""; // Keep Consul's message, which already names the place.
        }
        var location = e.getLocation();
        return location != null ? " (line %d, column %d)".formatted(location.getLineNr(), location.getColumnNr()) : "";
    }
}
