package registry.haproxy;

import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import registry.haproxy.config.ControllerConfig;
import registry.haproxy.config.InvalidConfigException;
import registry.haproxy.render.ConfigRenderer;
import registry.haproxy.runtime.HaproxyVersion;

/**
 * Rejects the socket paths that HAProxy cannot bind. The schema cannot do that, because it does not see the directory
 * against which a relative path is resolved.
 */
final class SocketPaths {
    /** The 107 bytes of a UNIX socket's path, less HAProxy's temporary suffix ".PID.tmp". */
    private static final int MAX_BYTES = 97;

    private static final Pattern SPECIAL_IN_FILE = Pattern.compile("[\\s\"'#$,]");
    private static final Pattern SPECIAL_IN_ARGUMENT = Pattern.compile("[$,]");

    private SocketPaths() {}

    static void validateGenerated(ControllerConfig config) {
        for (Path socket : new ConfigRenderer(config, HaproxyVersion.MIN_SUPPORTED).sockets()) {
            validate(config, "haproxy.socket", socket, SPECIAL_IN_FILE);
        }
    }

    static void validateMaster(ControllerConfig config, Path socket) {
        validate(config, "haproxy.master_socket", socket, SPECIAL_IN_ARGUMENT);
    }

    private static void validate(ControllerConfig config, String setting, Path socket, Pattern special) {
        int bytes = socket.toString().getBytes(StandardCharsets.UTF_8).length;
        Matcher character = special.matcher(socket.toString());
        if (bytes > MAX_BYTES || character.find()) {
            String expected = bytes > MAX_BYTES
                    ? "at most %d bytes, found %d".formatted(MAX_BYTES, bytes)
                    : "a path without \"%s\"".formatted(character.group());
            throw new InvalidConfigException(
                    "%s: %s: HAProxy cannot bind \"%s\": expected %s; set an absolute path in another directory"
                            .formatted(config.file(), setting, socket, expected));
        }
    }
}
