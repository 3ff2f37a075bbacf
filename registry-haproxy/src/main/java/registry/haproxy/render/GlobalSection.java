package registry.haproxy.render;

import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.util.Base64;
import java.util.List;
import java.util.Optional;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import registry.common.util.Sha256;
import registry.haproxy.config.ConfigTemplate;
import registry.haproxy.config.ControllerConfig.HaproxyConfig;
import registry.haproxy.runtime.AdminSocket;

/** The user's global directives from all sources, and the lines that depend on them. */
final class GlobalSection {
    /**
     * The number of Base64 characters in a socket's name. The path's length is limited, but HAProxy accepts two
     * frontends on one socket, so a client that names a published service must be unable to find a collision.
     */
    private static final int SOCKET_HASH_LENGTH = 13;

    private static final Pattern INTERNAL_BIND =
            Pattern.compile("bind \\S*registry-[\\w-]{%d} mode ".formatted(SOCKET_HASH_LENGTH));

    private static final String VERSION_LINE =
            "    set-var proc.cfgver int(" + Structure.placeholder(Structure.VERSION) + ")\n";

    private final HaproxyConfig haproxy;
    private final boolean hasOtherFiles;

    /** The user's directives, without comments and with single spaces between words. */
    private final List<String> directives;

    GlobalSection(HaproxyConfig haproxy, ConfigTemplate template, String otherFiles) {
        this.haproxy = haproxy;
        this.hasOtherFiles = !otherFiles.isEmpty();
        this.directives = Stream.of(
                        new ConfigTemplate(otherFiles).global(),
                        template.global(),
                        haproxy.generated().global())
                .flatMap(List::stream)
                .map(raw -> raw.replaceFirst("#.*", "").strip().replaceAll("\\s+", " "))
                .toList();
    }

    /** Returns whether the first words of a directive match a regular expression. */
    boolean isSet(String words) {
        return last(words).isPresent();
    }

    private Optional<String> last(String words) {
        return directives.stream()
                .filter(Pattern.compile(words + "( .*)?").asMatchPredicate())
                .reduce((_, later) -> later);
    }

    /** Writes the lines that replace {@code @global}. */
    void render(ConfigLines out) {
        Integer clients = haproxy.generated().maxConnections();
        if (clients != null) {
            addUnlessSet(out, "maxconn", "maxconn " + clients);
            // When HAProxy estimates how many file descriptors it needs, it counts one for each
            // unused server slot. If the estimate exceeds the process's limit, "no strict-limits"
            // makes HAProxy log a warning instead of exiting.
            addUnlessSet(out, "(no )?strict-limits", "no strict-limits");
        }
        AdminSocket.missing(haproxy.installation().socket(), directives)
                .map(socket -> "stats socket " + socket + " mode 600 level admin expose-fd listeners")
                .ifPresent(out::add);
        if (!hasOtherFiles) {
            addUnlessSet(out, "stats timeout", "stats timeout 30s");
            // Limit how long old workers keep running after a reload.
            addUnlessSet(out, "(hard-stop-after|mworker-max-reloads)", "hard-stop-after 1h");
        }
        if (!isSet("server-state-file")) {
            stateFile(out, "server-state-file");
        }
        out.addVerbatim(VERSION_LINE);
        out.addAll(haproxy.generated().global());
    }

    private void addUnlessSet(ConfigLines out, String words, String line) {
        if (!isSet(words)) {
            out.add(line);
        }
    }

    /** Writes the lines with which a backend loads its server state. */
    void loadState(ConfigLines out) {
        boolean hasUserFile = isSet("server-state-file");
        out.add("load-server-state-from-file " + (hasUserFile ? "local" : "global"));
        if (hasUserFile) {
            stateFile(out, "server-state-file-name");
        }
    }

    /** Selects the state file. The master sets the tested variable only when it reloads. */
    private static void stateFile(ConfigLines out, String directive) {
        String line = "    " + directive + " " + Structure.placeholder(Structure.STATE_FILE);
        out.addVerbatim(".if !defined(HAPROXY_MWORKER_REEXEC)\n%s%s\n.else\n%s\n.endif\n"
                .formatted(line, Structure.START_SUFFIX, line));
    }

    /** Returns the {@code bind} line of the internal socket with the given name. */
    String internalBind(String name) {
        String owner = last("(user|uid)").map(line -> " " + line).orElse("");
        // At a reload, HAProxy keeps a socket whose path is spelled the same, and does not change its owner. The second
        // slash makes it bind the socket again when the workers stop running as root.
        String separator = owner.isEmpty() || owner.matches(" (user root|uid 0)") ? "/" : "//";
        String start = bindPrefix().isPresent() ? "unix@" : socketDirectory() + separator;
        return "bind " + start + socketFile(name) + " mode 600" + owner;
    }

    /** Returns the address and options with which a server connects to an internal socket. */
    String internalAddress(String name) {
        return socketAddress(name) + " send-proxy-v2 no-ssl";
    }

    /** Returns the address of an internal socket, as a worker sees it. */
    String socketAddress(String name) {
        String start = bindPrefix().orElse(socketDirectory() + "/");
        return "unix@" + insideJail(start).orElse(start) + socketFile(name);
    }

    /** Returns the text that HAProxy prepends to the path of every {@code bind} line, but not to that of a server. */
    private Optional<String> bindPrefix() {
        return last("unix-bind( .*)? prefix \\S+").map(line -> line.replaceFirst(".* prefix (\\S+).*", "$1"));
    }

    /** Returns a path as a jailed worker sees it, or empty if there is no jail or the path is outside it. */
    private Optional<String> insideJail(String path) {
        String unquoted = path.replaceAll("[\"']", "");
        return jail().map(directory -> directory.replaceAll("[\"']", "").replaceFirst("/*$", "/"))
                .filter(directory -> unquoted.startsWith(directory))
                .map(directory -> unquoted.substring(directory.length() - 1));
    }

    /** Returns whether the rendered {@code text} has an internal socket that the workers cannot reach. */
    boolean bindsOutsideJail(String text) {
        return isJailed()
                && text.contains("bind unix@registry-")
                && bindPrefix().flatMap(this::insideJail).isEmpty();
    }

    /** Implements {@link ConfigRenderer#sockets} for the rendered {@code text}. */
    List<Path> sockets(String text) {
        Path socket = haproxy.installation().socket();
        String prefix = Pattern.quote(String.valueOf(socket.getParent())) + "/+registry-";
        Stream<Path> internal = Pattern.compile("bind (" + prefix + "[\\w-]+) mode ")
                .matcher(text)
                .results()
                .map(bind -> Path.of(bind.group(1)));
        return Stream.concat(AdminSocket.missing(socket, directives).stream(), internal)
                .toList();
    }

    private String socketDirectory() {
        return jail().orElse(String.valueOf(haproxy.installation().socket().getParent()));
    }

    /**
     * Keeps the internal sockets of a rendered {@code text} within the workers' reach. Without a {@code chroot}
     * directive, HAProxy 3.5 and later jail them in an empty directory. HAProxy evaluates the version itself, so that
     * the file is already correct when HAProxy is upgraded.
     */
    String withoutDefaultJail(String text) {
        return isSet("chroot") || !INTERNAL_BIND.matcher(text).find()
                ? text
                : text.replace(VERSION_LINE, ".if version_atleast(3.5)\n    chroot /\n.endif\n" + VERSION_LINE);
    }

    /** Returns whether the workers see only a part of the file system. */
    boolean isJailed() {
        return jail().isPresent();
    }

    /** Returns the directory of {@code chroot}. HAProxy 3.4 suggests {@code chroot /} to say that there is none. */
    private Optional<String> jail() {
        return last("chroot")
                .map(line -> line.substring("chroot".length()).strip())
                .filter(directory -> !directory.matches("[\"']?/+[\"']?"));
    }

    // Abstract sockets are not used, because they make HAProxy 2.6 exit when a reload fails.
    private String socketFile(String name) {
        String identity =
                haproxy.installation().config() + " " + haproxy.installation().socket() + " " + name;
        byte[] hash = Sha256.newDigest().digest(identity.getBytes(StandardCharsets.UTF_8));
        return "registry-" + Base64.getUrlEncoder().encodeToString(hash).substring(0, SOCKET_HASH_LENGTH);
    }
}
