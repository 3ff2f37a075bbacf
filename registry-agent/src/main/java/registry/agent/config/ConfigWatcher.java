package registry.agent.config;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.InvalidPathException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import registry.common.task.Clock;
import registry.common.task.Loop;
import registry.common.tls.TlsFiles;

/**
 * The file watcher for {@code auto_reload_config}. It polls the configuration and TLS files once per second. A change
 * is reported after the files have been stable for one second. The watcher does not use inotify, which misses changes
 * on network file systems and behind symbolic links, such as those of a Kubernetes ConfigMap.
 */
public final class ConfigWatcher implements AutoCloseable {
    private static final Duration INTERVAL = Duration.ofSeconds(1);

    private final List<String> paths;
    private final SourceReader reader;
    private final Runnable onChange;
    private final Loop loop;
    private volatile List<TlsFiles> tlsFiles;
    private Map<String, String> reported;
    private Map<String, String> previous;

    /**
     * Creates a watcher and records the current state of the files. Changes made between this call and {@link #start}
     * are also reported.
     */
    public ConfigWatcher(ConfigSources sources, List<TlsFiles> tlsFiles, Clock clock, Runnable onChange) {
        this.paths = sources.paths();
        this.reader = new SourceReader(sources.format(), _ -> {});
        this.tlsFiles = List.copyOf(tlsFiles);
        this.onChange = onChange;
        loop = new Loop("config-watcher", clock, _ -> poll());
        reported = state();
        previous = reported;
    }

    public void start() {
        loop.start();
    }

    /** Replaces the watched TLS files. Different paths count as a change. Thread-safe. */
    public void watch(List<TlsFiles> next) {
        tlsFiles = List.copyOf(next);
    }

    private Duration poll() {
        Map<String, String> current = state();
        if (current.equals(previous) && !current.equals(reported)) {
            reported = current;
            onChange.run();
        }
        previous = current;
        return INTERVAL;
    }

    /**
     * Returns the times, size and inode of each file, by path. The ctime reveals a {@code chmod} or {@code chown} that
     * has made a file readable.
     */
    private Map<String, String> state() {
        var state = new TreeMap<String, String>();
        for (String text : paths) {
            try {
                // Watch only the files that a reload reads. A log file would change with every reload.
                reader.files(text).forEach(file -> add(state, Path.of(file)));
            } catch (ConfigException | UncheckedIOException | InvalidPathException e) {
                state.put(text, e.toString());
            }
        }
        for (TlsFiles files : tlsFiles) {
            try {
                files.paths().forEach(path -> add(state, path));
            } catch (IOException e) {
                state.put(files.toString(), e.toString());
            }
        }
        return state;
    }

    private static void add(Map<String, String> state, Path path) {
        try {
            if (!Files.isDirectory(path)) {
                Map<String, Object> file = Files.readAttributes(path, "unix:ctime,lastModifiedTime,size,fileKey");
                state.put(path.toString(), file.toString());
            }
        } catch (IOException e) {
            state.put(path.toString(), e.toString());
        }
    }

    @Override
    public void close() {
        loop.close();
    }
}
