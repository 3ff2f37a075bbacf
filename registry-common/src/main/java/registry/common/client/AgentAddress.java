package registry.common.client;

import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.Proxy;
import java.net.Socket;
import java.net.URI;
import java.nio.file.Path;
import java.util.ArrayList;
import registry.common.net.GoUrl;
import registry.common.net.IpAddresses;
import registry.common.tls.ClientTls;

/**
 * The address of an agent's HTTP API.
 *
 * @param uri {@code http://host:port}, {@code https://host:port} or {@code unix:///path}
 */
record AgentAddress(URI uri, ClientTls tls) {
    private static final int CONNECT_TIMEOUT_MILLIS = 5_000;

    private boolean isSecure() {
        return "https".equals(uri.getScheme());
    }

    private boolean isUnixSocket() {
        return "unix".equals(uri.getScheme());
    }

    /** Returns the value of the {@code Host} header. */
    String authority() {
        return isUnixSocket() ? "localhost" : uri.getRawAuthority();
    }

    /**
     * Returns the request target. If the address is an HTTP or HTTPS URL with a path, that path becomes a prefix of the
     * API path.
     */
    String target(String pathAndQuery) {
        return isUnixSocket() ? pathAndQuery : uri.getRawPath() + pathAndQuery;
    }

    Socket connect() throws IOException {
        if (isUnixSocket()) {
            return new UnixSocket(Path.of(uri.getPath()));
        }
        if (isSecure()) {
            // Load the TLS files before connecting. Otherwise the agent would hold an idle
            // connection while they are loaded.
            tls.load();
        }
        // Parse the address with GoUrl, because java.net.URI reports neither host nor port if the
        // host name contains an underscore.
        GoUrl url = GoUrl.parse(uri.toString());
        Socket socket = dial(url);
        try {
            socket.setTcpNoDelay(true);
            return isSecure() ? tls.wrap(socket, url.host()) : socket;
        } catch (IOException e) {
            socket.close();
            throw e;
        }
    }

    /** Tries each address of the host in turn. If all fail, throws the first failure. */
    private static Socket dial(GoUrl url) throws IOException {
        var failures = new ArrayList<IOException>();
        for (InetAddress address : IpAddresses.resolveTarget(url.host())) {
            var socket = new Socket(Proxy.NO_PROXY);
            try {
                socket.connect(new InetSocketAddress(address, url.port()), CONNECT_TIMEOUT_MILLIS);
                return socket;
            } catch (IOException e) {
                socket.close();
                failures.add(e);
            }
        }
        throw failures.getFirst();
    }

    /** Adds the likely cause and a remedy to a failure that TLS may have caused. */
    IOException explain(IOException failure) {
        return isSecure() ? tls.explain(failure, uri) : failure;
    }
}
