package registry.agent.http.listener;

import java.io.IOException;
import java.net.ConnectException;
import java.net.SocketException;
import java.net.StandardProtocolFamily;
import java.net.UnixDomainSocketAddress;
import java.nio.channels.SocketChannel;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.Path;
import java.nio.file.attribute.BasicFileAttributes;
import java.nio.file.attribute.GroupPrincipal;
import java.nio.file.attribute.PosixFileAttributeView;
import java.nio.file.attribute.UserPrincipal;
import java.nio.file.attribute.UserPrincipalLookupService;
import java.nio.file.attribute.UserPrincipalNotFoundException;
import org.eclipse.jetty.server.HttpConnectionFactory;
import org.eclipse.jetty.server.Server;
import org.eclipse.jetty.unixdomain.server.UnixDomainServerConnector;
import org.jspecify.annotations.Nullable;
import registry.agent.config.AgentConfig.UnixSockets;

/** The connector for a {@code unix://} address in {@code addresses.http}. */
final class UnixSocketConnector extends UnixDomainServerConnector {
    private final UnixSockets owner;
    private @Nullable UserPrincipal user;
    private @Nullable GroupPrincipal group;

    UnixSocketConnector(Server server, HttpConnectionFactory http, Path path, UnixSockets owner) {
        super(server, 1, 1, http);
        this.owner = owner;
        setUnixDomainPath(path);
    }

    /**
     * Verifies that the path can be bound, and removes a stale socket left by a killed agent. A socket in use or a
     * regular file is never removed.
     *
     * @throws IOException if the path cannot be bound, or the configured user or group does not exist
     */
    void prepare() throws IOException {
        Path path = getUnixDomainPath();
        findOwner(path.getFileSystem().getUserPrincipalLookupService());
        int length = path.toString().getBytes(StandardCharsets.UTF_8).length;
        if (length > MAX_UNIX_DOMAIN_PATH_LENGTH) {
            throw listenError("the path is %d bytes long, but a socket path is limited to %d bytes"
                    .formatted(length, MAX_UNIX_DOMAIN_PATH_LENGTH));
        }
        Path directory = path.toAbsolutePath().getParent();
        if (directory != null && !Files.isDirectory(directory)) {
            throw listenError("directory does not exist: " + directory);
        }
        if (directory != null && !Files.isWritable(directory)) {
            throw listenError("directory is not writable: " + directory);
        }
        if (!Files.exists(path, LinkOption.NOFOLLOW_LINKS)) {
            return;
        }
        if (!Files.readAttributes(path, BasicFileAttributes.class).isOther()) {
            throw listenError("the path exists and is not a socket; move the file or choose another path");
        }
        if (isInUse(path)) {
            throw listenError("another process is listening on this socket; stop that process or choose another path");
        }
        Files.delete(path);
    }

    private void findOwner(UserPrincipalLookupService names) throws IOException {
        String name = owner.user();
        try {
            user = name.isEmpty() ? null : names.lookupPrincipalByName(name);
            name = owner.group();
            group = name.isEmpty() ? null : names.lookupPrincipalByGroupName(name);
        } catch (UserPrincipalNotFoundException e) {
            throw new IOException("unix_sockets: unknown user or group \"" + name + "\"", e);
        }
    }

    private IOException listenError(String reason) {
        return new IOException("http: listen unix " + getUnixDomainPath() + ": " + reason);
    }

    private static boolean isInUse(Path path) throws IOException {
        try (var channel = SocketChannel.open(StandardProtocolFamily.UNIX)) {
            // Connect without blocking, so that a listener that never accepts cannot delay startup.
            channel.configureBlocking(false);
            channel.connect(UnixDomainSocketAddress.of(path));
            return true;
        } catch (ConnectException e) {
            return false;
        } catch (SocketException e) {
            return true;
        }
    }

    @Override
    protected void doStart() throws Exception {
        super.doStart();
        setOwner(getUnixDomainPath());
    }

    private void setOwner(Path path) throws IOException {
        var file = Files.getFileAttributeView(path, PosixFileAttributeView.class);
        if (!owner.mode().isEmpty()) {
            file.setPermissions(owner.permissions());
        }
        if (user != null) {
            file.setOwner(user);
        }
        if (group != null) {
            file.setGroup(group);
        }
    }
}
