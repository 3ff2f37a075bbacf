package registry.haproxy.runtime;

import java.io.IOException;
import java.nio.file.InvalidPathException;
import java.nio.file.Path;
import java.util.List;
import java.util.Optional;

/**
 * Chooses the runtime API socket through which the controller changes servers. That socket needs {@code level admin}.
 *
 * <p>The user's configuration may bind the configured socket at a lower level, as Red Hat's default configuration does.
 * In that case, the user's line is left unchanged, and a second socket is added at another path. Raising the level
 * would give full control to every client that reads statistics. Binding the same path a second time is unreliable,
 * because either line may take effect.
 */
public final class AdminSocket {
    private AdminSocket() {}

    /**
     * Returns the path of the additional stats socket, which has {@code level admin}. The controller adds this socket
     * if the user's configuration binds {@code socket} at a lower level.
     */
    public static Path alternative(Path socket) {
        return Path.of(socket + ".admin");
    }

    /**
     * Returns the path of the admin-level socket to add to the configuration, or empty if the user already binds
     * {@code socket} at that level.
     *
     * @param globalLines the user's global directives, with single spaces between words
     */
    public static Optional<Path> missing(Path socket, List<String> globalLines) {
        List<String> lines =
                globalLines.stream().filter(line -> binds(line, socket)).toList();
        if (lines.isEmpty()) {
            return Optional.of(socket);
        }
        return lines.stream().allMatch(line -> line.matches(".* level admin(?!.* level )( .*)?"))
                ? Optional.empty()
                : Optional.of(alternative(socket));
    }

    private static boolean binds(String line, Path socket) {
        String[] words = line.split(" ");
        if (words.length < 3 || !line.startsWith("stats socket ")) {
            return false;
        }
        String path = words[2].replaceAll("[\"']", "").replaceFirst("^unix@", "");
        try {
            return resolveLinks(Path.of(path)).equals(resolveLinks(socket));
        } catch (InvalidPathException e) {
            return false;
        }
    }

    /**
     * Resolves symbolic links, such as /var/run, in the socket's parent directory. The full path is not resolved,
     * because the socket may not exist yet.
     */
    private static Path resolveLinks(Path socket) {
        Path directory = socket.getParent();
        try {
            return directory == null ? socket : directory.toRealPath().resolve(socket.getFileName());
        } catch (IOException e) {
            return socket;
        }
    }
}
