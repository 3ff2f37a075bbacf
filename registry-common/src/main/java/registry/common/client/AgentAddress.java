package registry.common.client;

import java.io.IOException;
import java.net.InetSocketAddress;
import java.net.Proxy;
import java.net.Socket;
import java.net.URI;
import java.nio.file.Path;
import registry.common.net.GoUrl;
import registry.common.tls.ClientTls;

/**
 * Where an agent's API is.
 *
 * @param uri {@code http://host:port}, {@code https://host:port} or {@code unix:///path}
 */
record AgentAddress(URI uri, ClientTls tls) {
    private static final int CONNECT_MILLIS = 5_000;

    private boolean isSecure() {
        return "https".equals(uri.getScheme());
    }

    private boolean isUnixSocket() {
        return "unix".equals(uri.getScheme());
    }

    /** Host and port as a {@code Host} header names them. */
    String authority() {
        return isUnixSocket() ? "localhost" : uri.getRawAuthority();
    }

    /** What a request line names; an address may have a path, to which that of the API is added. */
    String target(String pathAndQuery) {
        return isUnixSocket() ? pathAndQuery : uri.getRawPath() + pathAndQuery;
    }

    Socket connect() throws IOException {
        if (isUnixSocket()) {
            return new UnixSocket(Path.of(uri.getPath()));
        }
        if (isSecure()) {
            // Not while the agent waits for the handshake.
            tls.load();
        }
        // URI reports neither host nor port if the host name contains an underscore.
        GoUrl url = GoUrl.parse(uri.toString());
        var socket = new Socket(Proxy.NO_PROXY);
        try {
            socket.setTcpNoDelay(true);
            socket.connect(new InetSocketAddress(url.host(), url.port()), CONNECT_MILLIS);
            return isSecure() ? tls.over(socket, url.host()) : socket;
        } catch (IOException e) {
            socket.close();
            throw e;
        }
    }

    /** What an exchange failed with; where TLS may be the reason, with what to do about it. */
    IOException explained(IOException failure) {
        return isSecure() ? tls.explained(failure, uri) : failure;
    }
}
