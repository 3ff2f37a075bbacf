package registry.haproxy.config;

import static java.nio.file.attribute.PosixFilePermission.GROUP_WRITE;
import static java.nio.file.attribute.PosixFilePermission.OTHERS_EXECUTE;
import static java.nio.file.attribute.PosixFilePermission.OTHERS_WRITE;

import java.io.IOException;
import java.nio.file.FileSystems;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFileAttributes;
import java.nio.file.attribute.UserPrincipalLookupService;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.Set;
import java.util.function.Predicate;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import registry.haproxy.config.ControllerConfig.Generated;
import registry.haproxy.config.ControllerConfig.Installation;
import registry.haproxy.config.ControllerConfig.ServiceConfig;

/**
 * The default user of HAProxy's workers. The distribution's {@code haproxy.cfg} makes them run as {@code haproxy}, so
 * the file that replaces it does too. HAProxy cannot start if it cannot switch to that user, so the default applies
 * only where that is known to work.
 */
public final class WorkerUser {
    private static final Logger log = LoggerFactory.getLogger(WorkerUser.class);

    private static final String NAME = "haproxy";

    /** A line with which a worker runs programs, opens files or sets socket options, and which may rely on root. */
    private static final Predicate<String> MAY_NEED_ROOT = Pattern.compile(
                    "^(?!bind |stats socket )(.* )?(external-check|lua-load\\S*|unix-bind|namespace|set-(\\w+-)?mark"
                            + "|usesrc|interface|source \\S+:(\\d{1,3}|10[0-2]\\d)(-\\d+)?|\\S*(unix|uxst|uxdg)@\\S+"
                            + "|(server \\S+|addr|log) [\"']?/(?!dev/log\\b)\\S+)( |$)")
            .asPredicate();

    /** The bits of {@code CAP_CHOWN}, {@code CAP_SETGID} and {@code CAP_SETUID}. */
    private static final long REQUIRED_CAPABILITIES = 1 << 0 | 1 << 6 | 1 << 7;

    private WorkerUser() {}

    /**
     * Returns the configuration with {@code user} and {@code group} added to its global lines, if the default applies.
     */
    static ControllerConfig addDefault(ControllerConfig config) {
        Installation installation = config.haproxy().installation();
        Generated generated = config.haproxy().generated();
        BackendSection global = lines(generated.global().stream());
        if (!installation.files().equals(List.of(Distribution.CONFIG))
                || hasOwnGlobalSection(generated.template())
                || global.has("user")
                || global.has("uid")) {
            return config;
        }
        Path sockets = global.last("chroot")
                .map(line -> Path.of(line.replaceAll("^chroot |[\"']", "")))
                .filter(jail -> jail.getParent() != null)
                .orElse(installation.socket().getParent());
        if (!canSwitchUser(Objects.requireNonNull(sockets))) {
            return config;
        }
        if (mayNeedRoot(config)) {
            log.warn("HAProxy workers run as root because a configured line may need it; "
                    + "add \"user haproxy\" and \"group haproxy\", or \"user root\", to haproxy.global");
            return config;
        }
        return addUser(config);
    }

    /**
     * Returns the fingerprints that a controller can compute for a file. Whether it adds the default depends on its
     * privileges, which can differ from those of this process.
     *
     * @param written the result of {@link ConfigReader#parse}, which lacks the default
     */
    public static List<String> fingerprints(ControllerConfig written) {
        return Stream.of(written, addUser(written))
                .map(config -> ConfigSource.of(config).fingerprint())
                .toList();
    }

    private static ControllerConfig addUser(ControllerConfig config) {
        List<String> extended = new ArrayList<>(config.haproxy().generated().global());
        BackendSection global = lines(extended.stream());
        extended.add("user " + NAME);
        if (!global.has("group") && !global.has("gid")) {
            extended.add("group " + NAME);
        }
        return config.withGlobal(extended);
    }

    /** Such a template is the user's former {@code haproxy.cfg}, which keeps its meaning. */
    private static boolean hasOwnGlobalSection(@Nullable ConfigTemplate template) {
        return template != null
                && !template.global().stream().allMatch(line -> line.matches("\\s*(global|@\\w+[^#]*)?\\s*(#.*)?"));
    }

    private static BackendSection lines(Stream<String> lines) {
        return BackendSection.of(String.join("\n", lines.toList()));
    }

    static boolean mayNeedRoot(ControllerConfig config) {
        Generated generated = config.haproxy().generated();
        List<String> all = new ArrayList<>(generated.global());
        all.addAll(generated.defaults());
        if (generated.template() != null) {
            all.add(generated.template().text());
        }
        config.frontends().forEach(frontend -> all.addAll(frontend.frontend()));
        List<ServiceConfig> services = new ArrayList<>(config.services());
        config.publish().forEach(rule -> services.addAll(rule.services("name", Set.of())));
        for (ServiceConfig service : services) {
            all.addAll(service.listener().lines());
            all.addAll(service.backend());
            all.add(service.servers().options());
        }
        BackendSection normalized = lines(all.stream());
        return Stream.concat(normalized.inherited().stream(), normalized.declared().stream())
                .anyMatch(MAY_NEED_ROOT);
    }

    /**
     * Returns whether HAProxy can switch to the user, and can then reach its internal sockets. It creates them in
     * {@code directory}. If only root and that user can write there, it must therefore have been started by one of
     * them, even in another container. Unlike its process, the directory is known before HAProxy starts.
     */
    private static boolean canSwitchUser(Path directory) {
        try {
            UserPrincipalLookupService users = FileSystems.getDefault().getUserPrincipalLookupService();
            var root = users.lookupPrincipalByName("0");
            var user = users.lookupPrincipalByName(NAME);
            var group = users.lookupPrincipalByGroupName(NAME);
            for (Path each = directory; each != null; each = each.getParent()) {
                if (!Files.exists(each)) {
                    continue;
                }
                PosixFileAttributes file = Files.readAttributes(each, PosixFileAttributes.class);
                boolean isReachable =
                        file.owner().equals(user) || file.permissions().contains(OTHERS_EXECUTE);
                boolean isShared = !(file.owner().equals(root) || file.owner().equals(user))
                        || file.permissions().contains(OTHERS_WRITE)
                        || (file.permissions().contains(GROUP_WRITE)
                                && !file.group().equals(group));
                if (!isReachable || (isShared && each.equals(directory))) {
                    return false;
                }
            }
            // With -exec, this process starts HAProxy. In a container, even root can lack the capabilities.
            return Files.getOwner(Path.of("/proc/self")).equals(root) && hasCapabilities();
        } catch (IOException e) {
            // The user or the group does not exist.
            return false;
        }
    }

    private static boolean hasCapabilities() throws IOException {
        return Files.readAllLines(Path.of("/proc/self/status")).stream()
                .filter(line -> line.startsWith("CapEff:"))
                .map(line -> Long.parseUnsignedLong(
                        line.substring("CapEff:".length()).strip(), 16))
                .anyMatch(bits -> (bits & REQUIRED_CAPABILITIES) == REQUIRED_CAPABILITIES);
    }
}
