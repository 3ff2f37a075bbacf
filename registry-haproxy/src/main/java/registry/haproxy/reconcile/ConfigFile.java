package registry.haproxy.reconcile;

import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.DirectoryStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeSet;
import java.util.concurrent.TimeUnit;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import registry.common.os.DurableFiles;
import registry.haproxy.catalog.DesiredServer;
import registry.haproxy.config.AtomicFile;
import registry.haproxy.config.ControllerConfig;
import registry.haproxy.config.ControllerConfig.HaproxyConfig;
import registry.haproxy.config.LogSanitizer;
import registry.haproxy.runtime.HaproxyVersion;
import registry.haproxy.runtime.WorkerApi;

/** The haproxy.cfg on disk, the one before it, and the one that was there before the companion. */
public final class ConfigFile {
    private static final Logger LOG = LoggerFactory.getLogger(ConfigFile.class);
    private static final long VALIDATION_SECONDS = 20;
    private static final Pattern PREFIX =
            Pattern.compile("\\[[A-Z]+] .*?\\(\\d+\\) : (config : )?(parsing )?");
    private static final Pattern VERSION = Pattern.compile("set-var proc\\.cfgver int\\((\\d+)\\)");

    private final HaproxyConfig haproxy;
    private final Path path;
    private @Nullable String written;

    public ConfigFile(HaproxyConfig haproxy) {
        this.haproxy = haproxy;
        this.path = haproxy.config();
    }

    Path path() {
        return path;
    }

    private Path beside(String suffix) {
        return path.resolveSibling(path.getFileName() + suffix);
    }

    /** Empty when there is no file. */
    String text() throws IOException {
        // Others may have written it in another character set.
        return Files.exists(path)
                ? new String(Files.readAllBytes(path), StandardCharsets.UTF_8)
                : "";
    }

    private void keepAs(Path copy) throws IOException {
        AtomicFile.write(copy, Files.readAllBytes(path), path);
    }

    /** The version of the structure in the file; 0 for none. */
    long version() throws IOException {
        Matcher version = VERSION.matcher(text());
        return version.find() ? Long.parseLong(version.group(1)) : 0;
    }

    void write(String text) throws IOException {
        if (written != null && Files.exists(path) && !text().equals(written)) {
            keepAs(beside(".edited"));
            LOG.warn(
                    "{} was changed by somebody else and is written again; with these changes it is kept as {}",
                    path,
                    beside(".edited"));
        }
        AtomicFile.write(path, text, path);
        written = text;
    }

    /** What {@code haproxy -c} has against {@code text}; null when nothing. */
    @Nullable String validate(String text) throws IOException {
        return validate(text, beside(".check"));
    }

    /**
     * What {@code haproxy -c} has against a configuration made from {@code config}; null when
     * nothing. Changes nothing that is in use.
     */
    public static @Nullable String refusal(ControllerConfig config) throws IOException {
        Map<String, List<Optional<DesiredServer>>> empty = new HashMap<>();
        config.services().forEach(service -> empty.put(service.key(), List.of(Optional.empty())));
        Path folder = Files.createTempDirectory("registry-haproxy");
        try {
            ControllerConfig trial = config.with(folder, config.services(), List.of());
            var renderer = new ConfigRenderer(trial);
            renderer.routes().save(config.haproxy().config());
            // A frontend in a template names the file of its routes itself.
            String text =
                    renderer.render(1, empty)
                            .replace(config.dataDir() + "/routes-", folder + "/routes-");
            // A missing state file is a warning, which "zero-warning" turns into an error.
            Path state = Files.writeString(folder.resolve("state"), ServerStates.HEADER);
            text = text.replace(renderer.stateFile(empty).toString(), state.toString());
            return new ConfigFile(config.haproxy()).validate(text, folder.resolve("haproxy.cfg"));
        } finally {
            DurableFiles.deleteTree(folder);
        }
    }

    /**
     * The same by way of another file.
     *
     * @param candidate is deleted at the end
     */
    @Nullable String validate(String text, Path candidate) throws IOException {
        AtomicFile.write(candidate, text, path);
        try {
            Process check;
            try {
                ProcessBuilder command =
                        new ProcessBuilder(command(candidate))
                                .redirectErrorStream(true)
                                .redirectInput(Path.of("/dev/null").toFile());
                addVariables(command.environment());
                check = command.start();
            } catch (IOException e) {
                // HAProxy runs in another container, maybe: its master tells whether it loads.
                LOG.warn("the configuration is not validated: {} (haproxy.binary)", e.getMessage());
                return null;
            }
            String output =
                    new String(check.getInputStream().readAllBytes(), StandardCharsets.UTF_8);
            if (!check.waitFor(VALIDATION_SECONDS, TimeUnit.SECONDS)) {
                check.destroyForcibly();
                return "haproxy -c does not end";
            }
            List<String> lines = text.lines().toList();
            if (check.exitValue() == 0) {
                messages("[WARNING]", output, candidate, lines)
                        .forEach(warning -> LOG.warn("haproxy -c: {}", warning));
                return null;
            }
            return HaproxyVersion.ofProgram(haproxy.binary())
                    .filter(version -> version.compareTo(HaproxyVersion.OLDEST) < 0)
                    .map(version ->
                            "%s is HAProxy %s, and %s or newer is needed"
                                    .formatted(haproxy.binary(), version, HaproxyVersion.OLDEST))
                    .orElseGet(() -> "haproxy -c: " + alerts(output, candidate, lines));
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            throw new IOException("interrupted");
        } finally {
            Files.deleteIfExists(candidate);
        }
    }

    /** The text of all other files that HAProxy reads. */
    static String others(HaproxyConfig haproxy) {
        var text = new StringBuilder();
        try {
            for (Path file : new ConfigFile(haproxy).parts()) {
                if (!file.equals(haproxy.config()) && Files.exists(file)) {
                    text.append(Files.readString(file, StandardCharsets.ISO_8859_1)).append('\n');
                }
            }
        } catch (IOException e) {
            LOG.warn("{}", DurableFiles.explain(e));
        }
        return text.toString();
    }

    /** With all other files that HAProxy reads: one may name what another has. */
    private List<String> command(Path candidate) throws IOException {
        List<String> command = new ArrayList<>(List.of(haproxy.binary(), "-W", "-c"));
        for (Path part : parts()) {
            command.addAll(List.of("-f", (part.equals(path) ? candidate : part).toString()));
        }
        return command;
    }

    private List<Path> parts() throws IOException {
        List<Path> parts = new ArrayList<>();
        for (Path file : haproxy.files()) {
            parts.addAll(Files.isDirectory(file) ? parts(file) : List.of(file));
        }
        return parts;
    }

    private Set<Path> parts(Path folder) throws IOException {
        Set<Path> parts = new TreeSet<>();
        if (folder.equals(path.getParent())) {
            parts.add(path);
        }
        try (DirectoryStream<Path> found = Files.newDirectoryStream(folder, "[!.]*.cfg")) {
            found.forEach(parts::add);
        }
        return parts;
    }

    private static String alerts(String output, Path candidate, List<String> text) {
        List<String> alerts = messages("[ALERT]", output, candidate, text).limit(3).toList();
        return String.join("; ", alerts.isEmpty() ? output.lines().limit(3).toList() : alerts);
    }

    private static Stream<String> messages(
            String level, String output, Path candidate, List<String> text) {
        return output.lines()
                .filter(line -> line.startsWith(level))
                // The state file is there from the first reload on.
                .filter(line -> !line.matches(".*( found in configuration| server state file ).*"))
                // Loading the saved state logs each server that is not simply up.
                .filter(line -> !line.matches(".* Server \\S+/\\S+ (is|remains|enters) .*"))
                .map(line -> explain(line, candidate, text));
    }

    /** A running HAProxy tells its variables, which its unit may have from elsewhere. */
    private void addVariables(Map<String, String> environment) {
        try (var session = WorkerApi.of(haproxy.socket(), haproxy.masterSocket()).connect()) {
            session.send("show env")
                    .lines()
                    .filter(line -> line.matches("(?!HAPROXY_)\\w+=.*"))
                    .map(line -> line.split("=", 2))
                    .forEach(variable -> environment.put(variable[0], variable[1]));
        } catch (IOException e) {
            LOG.debug("HAProxy does not run: {}", e.toString());
        }
    }

    /** Puts the line in question in the place of its number, since {@code candidate} is gone. */
    private static String explain(String alert, Path candidate, List<String> text) {
        String what = PREFIX.matcher(alert).replaceFirst("");
        String file = "[" + candidate + ":";
        if (!what.startsWith(file)) {
            return what;
        }
        int end = what.indexOf(']');
        int number = Integer.parseInt(what.substring(file.length(), end));
        return LogSanitizer.quoted(text.get(number - 1).strip()) + what.substring(end + 1);
    }

    /** Keeps what HAProxy has loaded, before another text is written. */
    void keepGood() throws IOException {
        String present = text();
        if (present.isEmpty()) {
            return;
        }
        Path original = beside(".orig");
        if (!present.startsWith(ConfigRenderer.MARK) && !Files.exists(original)) {
            keepAs(original);
            LOG.info("{} was not ours, it is kept as {}", path, original);
        }
        keepAs(beside(".good"));
    }

    /** A start of HAProxy must not meet the file that it could not load. */
    void restoreGood() throws IOException {
        if (Files.exists(beside(".good"))) {
            Files.move(beside(".good"), path, StandardCopyOption.ATOMIC_MOVE);
            written = null;
        }
    }
}
