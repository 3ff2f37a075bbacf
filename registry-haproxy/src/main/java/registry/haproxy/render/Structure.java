package registry.haproxy.render;

import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;
import registry.common.util.Sha256;
import registry.haproxy.catalog.DesiredServer;
import registry.haproxy.config.ConfigSource;
import registry.haproxy.config.ControllerConfig.ServiceConfig;

/**
 * An HAProxy configuration without its instances. Instances and routes change at run time. Any other change, including
 * the number of server slots, makes a new structure and needs a reload.
 *
 * @param version the value of HAProxy's variable {@code proc.cfgver}. It is a hash of the text and the slots, followed
 *     by a revision that changes when a reload is forced.
 * @param text the text of {@code haproxy.cfg}, with a {@link #placeholder} for each part that {@link #render} fills in
 * @param stateFile the prefix of the paths of the server state files
 * @param forbidsWarnings whether the configuration sets {@code zero-warning}
 * @param source the settings from which the structure was rendered, or null if they are unknown
 */
public record Structure(
        long version,
        String text,
        Map<String, Backend> backends,
        RouteMaps routes,
        String stateFile,
        boolean forbidsWarnings,
        @Nullable ConfigSource source) {
    public static final int MAX_SLOTS = 4096;

    /** The suffix of the state file that HAProxy reads when it starts, as opposed to reloads. */
    public static final String START_SUFFIX = ".start";

    static final String VERSION = "@version";
    static final String STATE_FILE = "@state";

    /** The delimiter of placeholders. Configuration lines cannot contain control characters. */
    private static final String DELIMITER = "\0";

    private static final int REVISION_BITS = 8;
    private static final long REVISION_MASK = (1 << REVISION_BITS) - 1;
    private static final int STATE_HASH_BYTES = 6;

    /**
     * The backend of a service.
     *
     * @param options the options of all servers, each preceded by a space
     * @param reusesSlots whether a slot can be reassigned to another address
     * @param closesWhenDown whether HAProxy closes the connections of a server that goes down
     */
    public record Backend(
            ServiceConfig service,
            int slots,
            String options,
            CheckPolicy check,
            boolean reusesSlots,
            boolean closesWhenDown) {
        /** Returns whether the options replace each server's weight for an {@code agent-check}. */
        boolean hasAgentWeight() {
            return check.isChecked() && options.startsWith(ConfigRenderer.AGENT_WEIGHT_OPTION);
        }
    }

    public Structure(
            long version,
            String text,
            Map<String, Backend> backends,
            RouteMaps routes,
            String stateFile,
            boolean forbidsWarnings) {
        this(version, text, backends, routes, stateFile, forbidsWarnings, null);
    }

    /** Returns the placeholder for {@link #VERSION}, {@link #STATE_FILE} or a backend's slots. */
    static String placeholder(String name) {
        return DELIMITER + name + DELIMITER;
    }

    /** Returns the first revision for a hash. The result is never 0, which stands for no version. */
    static long firstRevision(long hash) {
        return Math.max(1, hash) << REVISION_BITS;
    }

    /** Returns the version with the same hash and the next revision. The revision wraps around. */
    public static long nextRevision(long version) {
        return (version & ~REVISION_MASK) | ((version + 1) & REVISION_MASK);
    }

    /** Returns whether two versions differ at most in their revision. */
    public static boolean hasSameHash(long version, long other) {
        return version >>> REVISION_BITS == other >>> REVISION_BITS;
    }

    public Structure withVersion(long newVersion) {
        return new Structure(newVersion, text, backends, routes, stateFile, forbidsWarnings, source);
    }

    public Structure withSource(ConfigSource newSource) {
        return new Structure(version, text, backends, routes, stateFile, forbidsWarnings, newSource);
    }

    public boolean hasSameSource(Structure other) {
        return Objects.equals(source, other.source);
    }

    /** Returns whether two structures differ at most in their slots and in what HAProxy can change at run time. */
    public boolean hasSameText(Structure other) {
        return text.equals(other.text)
                && backends.entrySet().stream().allMatch(entry -> {
                    Backend backend = other.backends.get(entry.getKey());
                    return backend != null
                            && backend.options().equals(entry.getValue().options());
                });
    }

    /** Returns a copy with other routes, and with the source and the services of {@code edit}. */
    public Structure withSettingsOf(Structure edit, RouteMaps newRoutes) {
        Map<String, Backend> edited = new LinkedHashMap<>(backends);
        edited.replaceAll((key, old) -> {
            Backend next = edit.backends.getOrDefault(key, old);
            return new Backend(
                    next.service(), old.slots(), old.options(), next.check(), old.reusesSlots(), old.closesWhenDown());
        });
        return new Structure(version, text, edited, newRoutes, stateFile, forbidsWarnings, edit.source);
    }

    /** Returns the service with a key, or null if there is none. */
    public @Nullable ServiceConfig service(String key) {
        Backend backend = backends.get(key);
        return backend == null ? null : backend.service();
    }

    public List<ServiceConfig> services() {
        return backends.values().stream().map(Backend::service).toList();
    }

    /**
     * Returns the path of the server state file for an assignment of instances to slots.
     *
     * <p>HAProxy can be reloaded at any time, and it reads the configuration and the state file at different moments.
     * To keep the two consistent, the name ends in a hash of the servers.
     */
    public Path stateFile(SlotLayout layout) {
        var servers = new StringBuilder();
        backends.forEach((key, backend) -> {
            servers.append(key);
            layout.forEach(backend, (number, instance) -> servers.append(ServerLine.of(number, instance)));
        });
        byte[] bytes = servers.toString().getBytes(StandardCharsets.UTF_8);
        return Path.of(stateFile + "." + Sha256.hex(bytes, STATE_HASH_BYTES));
    }

    /** Returns a pattern for the paths of the state files of all layouts, with or without {@link #START_SUFFIX}. */
    public Pattern stateFilePattern() {
        return Pattern.compile("%s\\.[0-9a-f]{%s}(%s)?"
                .formatted(Pattern.quote(stateFile), 2 * STATE_HASH_BYTES, Pattern.quote(START_SUFFIX)));
    }

    /** Returns the text of {@code haproxy.cfg}. */
    public String render(SlotLayout layout) {
        return render(layout, stateFile(layout));
    }

    public String render(SlotLayout layout, Path state) {
        var out = new StringBuilder();
        String[] parts = text.split(DELIMITER, -1);
        for (int i = 0; i < parts.length; i++) {
            if (i % 2 == 0) {
                out.append(parts[i]);
            } else if (parts[i].equals(VERSION)) {
                out.append(version);
            } else if (parts[i].equals(STATE_FILE)) {
                out.append(state);
            } else {
                Backend backend = Objects.requireNonNull(backends.get(parts[i]));
                Map<Integer, DesiredServer> instances = layout.of(parts[i]);
                int weight = layout.placeholderWeight(parts[i]);
                for (int number = 1; number <= backend.slots(); number++) {
                    DesiredServer instance = instances.get(number);
                    String line =
                            instance == null ? ServerLine.placeholder(number, weight) : ServerLine.of(number, instance);
                    out.append("    ").append(line).append(backend.options()).append('\n');
                }
            }
        }
        return out.toString();
    }
}
