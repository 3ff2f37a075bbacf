package registry.haproxy.reconcile;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Comparator;
import java.util.List;
import java.util.Objects;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import registry.common.util.Sha256;
import registry.haproxy.config.AtomicFile;
import registry.haproxy.config.ControllerConfig.HaproxyConfig;

/**
 * HAProxy's server state files on disk.
 *
 * <p>HAProxy can be reloaded at any time, and it reads the configuration and the state file at
 * different moments. To keep the two consistent, the name of a state file ends in a hash of the
 * servers that it describes, and the configuration refers to that name.
 */
final class StateFiles {
    /**
     * The number of state files to keep. Older files are kept because a reload in progress may have
     * read a configuration that still refers to one of them.
     */
    private static final int MAX_FILES = 16;

    private final HaproxyConfig haproxy;

    StateFiles(HaproxyConfig haproxy) {
        this.haproxy = haproxy;
    }

    /**
     * Returns the path of a state file.
     *
     * @param servers the rendered server lines of all occupied slots, grouped by service. A hash of
     *     these bytes is appended to the file name.
     */
    static Path path(HaproxyConfig haproxy, byte[] servers) {
        return Path.of(haproxy.stateFile() + "." + Sha256.hex(servers, 6));
    }

    /** Returns a pattern that matches every result of {@link #path}. */
    static Pattern paths(HaproxyConfig haproxy) {
        return Pattern.compile(Pattern.quote(haproxy.stateFile() + ".") + "[0-9a-f]{12}");
    }

    /**
     * Returns the contents of the state file that haproxy.cfg refers to, or an empty string if it
     * is missing or unreadable.
     */
    String readCurrent() {
        try {
            Matcher name = paths(haproxy).matcher(new ConfigFile(haproxy).text());
            return name.find() ? Files.readString(Path.of(name.group())) : "";
        } catch (IOException e) {
            return "";
        }
    }

    /** Writes the state file of a configuration. Call this before writing the configuration. */
    void write(RenderedConfig config) throws IOException {
        Path file = config.stateFile();
        boolean isNew = !Files.exists(file);
        AtomicFile.write(file, config.serverStates(), haproxy.config());
        if (isNew) {
            deleteOldFiles(file);
        }
    }

    private void deleteOldFiles(Path newest) throws IOException {
        Pattern names = paths(haproxy);
        List<Path> old;
        try (Stream<Path> files = Files.list(Objects.requireNonNull(newest.getParent()))) {
            old =
                    files.filter(file -> names.matcher(file.toString()).matches())
                            .filter(file -> !file.equals(newest))
                            .sorted(Comparator.comparingLong(file -> -file.toFile().lastModified()))
                            .skip(MAX_FILES - 1)
                            .toList();
        }
        for (Path file : old) {
            Files.deleteIfExists(file);
        }
    }
}
