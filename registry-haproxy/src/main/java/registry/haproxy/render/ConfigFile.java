package registry.haproxy.render;

import static java.util.function.Predicate.not;

import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.DirectoryStream;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.OptionalInt;
import java.util.Set;
import java.util.TreeSet;
import java.util.function.UnaryOperator;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import registry.common.os.DurableFiles;
import registry.common.os.OutputTail;
import registry.common.os.StillRunningException;
import registry.common.os.Subprocesses;
import registry.common.os.ThreadLimitException;
import registry.haproxy.config.AtomicFile;
import registry.haproxy.config.ControllerConfig;
import registry.haproxy.config.ControllerConfig.HaproxyConfig;
import registry.haproxy.config.Distribution;
import registry.haproxy.config.LogSanitizer;
import registry.haproxy.config.Memoized;
import registry.haproxy.runtime.HaproxyVersion;
import registry.haproxy.runtime.WorkerApi;

/**
 * The {@code haproxy.cfg} on disk, its validation with {@code haproxy -c}, and its backups:
 *
 * <ul>
 *   <li>{@code .orig} is the first file that the controller replaced and had not generated. Later ones with other
 *       contents are {@code .orig.1}, {@code .orig.2} and so on.
 *   <li>{@code .good} is the previous file, saved before each change that requires a reload. It is restored if the
 *       reload fails and the controller does not know the running structure.
 *   <li>{@code .edited} is the last file that was edited between two writes of one controller process.
 * </ul>
 *
 * <p>Not thread-safe.
 */
public final class ConfigFile {
    private static final Logger log = LoggerFactory.getLogger(ConfigFile.class);
    private static final Duration VALIDATION_TIMEOUT = Duration.ofSeconds(20);
    private static final int MAX_OUTPUT_BYTES = 1 << 20;
    private static final Pattern PREFIX = Pattern.compile("\\[[A-Z]+] .*?\\(\\d+\\) : (config : )?(parsing )?");
    private static final Pattern DEFAULT_PATH = Pattern.compile("(?m)^\\h*default-path\\h+(\\w+).*");
    private static final Pattern VERSION = Pattern.compile("set-var proc\\.cfgver int\\((\\d+)\\)");

    private final HaproxyConfig haproxy;
    private final Path path;
    private final Duration validationTimeout;
    private final Memoized<String, byte[]> utf8 = new Memoized<>(text -> text.getBytes(StandardCharsets.UTF_8));
    private byte @Nullable [] written;

    public ConfigFile(HaproxyConfig haproxy) {
        this(haproxy, VALIDATION_TIMEOUT);
    }

    ConfigFile(HaproxyConfig haproxy, Duration validationTimeout) {
        this.haproxy = haproxy;
        this.path = haproxy.installation().config();
        this.validationTimeout = validationTimeout;
    }

    public Path path() {
        return path;
    }

    private Path withSuffix(String suffix) {
        return path.resolveSibling(path.getFileName() + suffix);
    }

    /** Returns the contents of the file, or an empty string if it does not exist. */
    String text() throws IOException {
        // Decode leniently, because a file that the user wrote might not be valid UTF-8.
        return Files.exists(path) ? new String(Files.readAllBytes(path), StandardCharsets.UTF_8) : "";
    }

    private void copyTo(Path copy) throws IOException {
        AtomicFile.write(copy, Files.readAllBytes(path), path);
    }

    /** Returns the configuration version recorded in the file, or 0 if there is none. */
    public long version() throws IOException {
        Matcher version = VERSION.matcher(text());
        return version.find() ? Long.parseLong(version.group(1)) : 0;
    }

    /** Replaces the file, and saves first what the user has written there. */
    public void write(String text) throws IOException {
        byte[] content = utf8.apply(text);
        boolean isIntact = written != null && AtomicFile.hasContent(path, written);
        if (!isIntact) {
            saveOriginal();
            saveManualChanges();
        }
        if (!isIntact || !Arrays.equals(content, written)) {
            AtomicFile.write(path, content, path, isPrivate(text));
        }
        written = content;
        if (isPrivate(text)) {
            AtomicFile.closeToOthers(path);
            AtomicFile.closeToOthers(withSuffix(".good"));
            AtomicFile.closeToOthers(withSuffix(".edited"));
        }
    }

    private void saveManualChanges() throws IOException {
        if (written != null && Files.exists(path)) {
            copyTo(withSuffix(".edited"));
            log.warn(
                    "overwriting manual changes to HAProxy configuration: path={} backup={}",
                    path,
                    withSuffix(".edited"));
        }
    }

    private static boolean isPrivate(String text) {
        return text.lines().limit(2).anyMatch(ConfigRenderer.PRIVATE_NOTICE::equals);
    }

    private void saveOriginal() throws IOException {
        String current = text();
        if (current.isEmpty() || current.startsWith(ConfigRenderer.HEADER_PREFIX)) {
            return;
        }
        byte[] content = Files.readAllBytes(path);
        Path copy = withSuffix(".orig");
        for (int number = 1; Files.exists(copy, LinkOption.NOFOLLOW_LINKS); number++) {
            // A symbolic link to haproxy.cfg is no copy.
            if (Files.isRegularFile(copy, LinkOption.NOFOLLOW_LINKS) && AtomicFile.hasContent(copy, content)) {
                return;
            }
            copy = withSuffix(".orig." + number);
        }
        AtomicFile.write(copy, content, path);
        log.info("saved original HAProxy configuration: path={} backup={}", path, copy);
    }

    /**
     * Validates a structure with {@code haproxy -c}, from a temporary file beside {@code haproxy.cfg}. Returns the
     * error, or null if it is valid or HAProxy cannot be run.
     */
    public @Nullable String validate(Structure structure, Path dataDir) throws IOException {
        return validate(structure, dataDir, _ -> withSuffix(".check"));
    }

    /** Validates a configuration like {@link #validate}, but writes only to a temporary directory. */
    public static @Nullable String validationError(ControllerConfig config) throws IOException {
        return new ConfigFile(config.haproxy())
                .validate(
                        new ConfigRenderer(config).structure(Map.of()),
                        config.dataDir(),
                        directory -> directory.resolve("haproxy.cfg"));
    }

    private @Nullable String validate(Structure structure, Path dataDir, UnaryOperator<Path> candidate)
            throws IOException {
        Path directory = Files.createTempDirectory("registry-haproxy");
        try {
            for (String map : structure.routes().files().keySet()) {
                Files.createFile(directory.resolve(Path.of(map).getFileName()));
            }
            // HAProxy warns if the state file is missing, and "zero-warning" makes that an error.
            Path state = directory.resolve("state");
            Files.writeString(Path.of(state + Structure.START_SUFFIX), ServerStates.HEADER);
            // This also covers the literal paths of route maps in a template.
            String text =
                    structure.render(SlotLayout.EMPTY, state).replace(dataDir + "/routes-", directory + "/routes-");
            Path file = candidate.apply(directory);
            return validate(file.startsWith(directory) ? withOriginalDefaultPath(text) : text, file);
        } finally {
            DurableFiles.deleteTree(directory);
        }
    }

    /**
     * Adapts a configuration to another directory. With {@code default-path config} or {@code parent}, HAProxy resolves
     * relative paths from the location of each file, and the directive stays in effect for the files that follow.
     */
    private String withOriginalDefaultPath(String text) throws IOException {
        String earlier =
                read(configFiles().stream().takeWhile(not(path::equals)).toList());
        String complete = lastDefaultPath(earlier) + text;
        String adapted = DEFAULT_PATH.matcher(complete).replaceAll(line -> switch (line.group(1)) {
            case "config" -> Matcher.quoteReplacement("default-path origin '" + path.getParent() + "'");
            case "parent" -> Matcher.quoteReplacement("default-path origin '" + path.getParent() + "/..'");
            default -> "$0";
        });
        return adapted.equals(complete) ? text : adapted + lastDefaultPath(complete);
    }

    /** Returns a global section with the last {@code default-path} of a text, or an empty string if it has none. */
    private static String lastDefaultPath(String text) {
        return DEFAULT_PATH
                .matcher(text)
                .results()
                .reduce((_, later) -> later)
                .map(line -> "global\n" + line.group() + "\n")
                .orElse("");
    }

    /**
     * Writes {@code text} to a temporary file and validates it with {@code haproxy -c}.
     *
     * @param candidate the path of the temporary file, which is deleted afterward
     * @return the error, or null if the configuration is valid or HAProxy cannot be run
     * @throws IOException if the file cannot be written, or an earlier validation could not be killed
     */
    @Nullable
    String validate(String text, Path candidate) throws IOException {
        AtomicFile.write(candidate, text.getBytes(StandardCharsets.UTF_8), path, isPrivate(text));
        try {
            var tail = new OutputTail(MAX_OUTPUT_BYTES);
            OptionalInt exit;
            try {
                ProcessBuilder command = new ProcessBuilder(command(candidate))
                        .redirectInput(Path.of("/dev/null").toFile());
                command.environment().putAll(runningVariables());
                List<String> key = List.of(haproxy.installation().binary(), "-c");
                exit = Subprocesses.run(key, command, validationTimeout, tail);
            } catch (StillRunningException | ThreadLimitException e) {
                throw new IOException("haproxy -c: " + e.getMessage(), e);
            } catch (IOException e) {
                // The binary may be missing because HAProxy runs in another container. In that
                // case, the HAProxy master reports configuration errors when it reloads.
                log.warn(
                        "failed to run haproxy.binary, skipping configuration validation: error=\"{}\"",
                        e.getMessage());
                return null;
            }
            if (exit.isEmpty()) {
                return "haproxy -c timed out";
            }
            String output = tail.text();
            List<String> lines = text.lines().toList();
            if (exit.getAsInt() == 0) {
                messages("[WARNING]", output, candidate, lines)
                        .forEach(warning -> log.warn("haproxy -c reported a warning: warning=\"{}\"", warning));
                return null;
            }
            return HaproxyVersion.ofBinary(haproxy.installation().binary())
                    .filter(version -> version.compareTo(HaproxyVersion.MIN_SUPPORTED) < 0)
                    .map(version -> "%s is HAProxy %s, but %s or later is required"
                            .formatted(haproxy.installation().binary(), version, HaproxyVersion.MIN_SUPPORTED))
                    .orElseGet(() -> "haproxy -c: " + alerts(output, candidate, lines));
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            throw new IOException("interrupted");
        } finally {
            Files.deleteIfExists(candidate);
        }
    }

    /** Returns the concatenated contents of the other configuration files that HAProxy loads. */
    static String readOtherFiles(HaproxyConfig haproxy) {
        try {
            return read(new ConfigFile(haproxy)
                    .configFiles().stream()
                            .filter(not(haproxy.installation().config()::equals))
                            .toList());
        } catch (IOException e) {
            log.warn("failed to read the configuration files in haproxy.files: error=\"{}\"", DurableFiles.explain(e));
            return "";
        }
    }

    /** Returns the concatenated contents of those files that are readable. HAProxy reports the others. */
    private static String read(List<Path> files) throws IOException {
        var text = new StringBuilder();
        for (Path file : files) {
            if (Files.isReadable(file)) {
                text.append(new String(Files.readAllBytes(file), StandardCharsets.UTF_8))
                        .append('\n');
            }
        }
        return text.toString();
    }

    /**
     * Returns the validation command. It includes all files that HAProxy loads, because they can refer to each other.
     */
    private List<String> command(Path candidate) throws IOException {
        List<String> command = new ArrayList<>(List.of(haproxy.installation().binary(), "-W", "-c"));
        for (Path file : configFiles()) {
            command.addAll(List.of("-f", (file.equals(path) ? candidate : file).toString()));
        }
        return command;
    }

    private List<Path> configFiles() throws IOException {
        List<Path> files = new ArrayList<>();
        for (Path file : haproxy.installation().files()) {
            files.addAll(Files.isDirectory(file) ? configFiles(file) : List.of(file));
        }
        return files;
    }

    private Set<Path> configFiles(Path directory) throws IOException {
        Set<Path> files = new TreeSet<>();
        if (directory.equals(path.getParent())) {
            files.add(path);
        }
        try (DirectoryStream<Path> found = Files.newDirectoryStream(directory, "[!.]*.cfg")) {
            found.forEach(files::add);
        }
        return files;
    }

    private static String alerts(String output, Path candidate, List<String> text) {
        List<String> alerts =
                messages("[ALERT]", output, candidate, text).limit(3).toList();
        return String.join("; ", alerts.isEmpty() ? output.lines().limit(3).toList() : alerts);
    }

    private static Stream<String> messages(String level, String output, Path candidate, List<String> text) {
        return output.lines()
                .filter(line -> line.startsWith(level))
                // Skip summary lines such as "Fatal errors found in configuration". Also skip messages about the server
                // state file, because they do not describe a problem in the configuration.
                .filter(line -> !line.matches(".*( found in configuration| server state file ).*"))
                .map(line -> explain(line, candidate, text));
    }

    /**
     * Returns the environment variables of the running HAProxy, except those that start with {@code HAPROXY_}. The
     * configuration may use variables that are set only in HAProxy's systemd unit. The map is empty if HAProxy does not
     * respond.
     */
    Map<String, String> runningVariables() {
        Map<String, String> environment = new HashMap<>();
        try (var session = WorkerApi.of(
                        haproxy.installation().socket(), Distribution.masterSocket(haproxy.installation()))
                .connect()) {
            session.send("show env")
                    .lines()
                    .filter(line -> line.matches("(?!HAPROXY_)\\w+=.*"))
                    .map(line -> line.split("=", 2))
                    .forEach(variable -> environment.put(variable[0], variable[1]));
        } catch (IOException e) {
            log.debug("failed to read environment of running HAProxy: error=\"{}\"", e.toString());
        }
        return environment;
    }

    /**
     * Rewrites an HAProxy message so that it quotes the offending line instead of giving a file name and line number.
     * The location would be useless, because {@code candidate} is deleted after validation.
     */
    private static String explain(String alert, Path candidate, List<String> text) {
        String message = PREFIX.matcher(alert).replaceFirst("");
        String file = "[" + candidate + ":";
        if (!message.startsWith(file)) {
            return message;
        }
        int end = message.indexOf(']');
        int number = Integer.parseInt(message.substring(file.length(), end));
        return LogSanitizer.quoted(text.get(number - 1).strip()) + message.substring(end + 1);
    }

    /** Backs up the current file. Call this before replacing it with a file that HAProxy has not loaded yet. */
    public void backUp() throws IOException {
        if (!text().isEmpty()) {
            copyTo(withSuffix(".good"));
        }
    }

    /** Restores the backup after a failed reload, so that HAProxy can still be restarted. */
    public void restoreBackup() throws IOException {
        if (Files.exists(withSuffix(".good"))) {
            saveOriginal();
            Files.move(withSuffix(".good"), path, StandardCopyOption.ATOMIC_MOVE);
            written = null;
        }
    }
}
