package registry.agent.check;

import java.io.IOException;
import java.net.Socket;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.List;
import javax.net.ssl.SNIServerName;
import javax.net.ssl.SSLParameters;
import javax.net.ssl.SSLSocket;
import javax.net.ssl.StandardConstants;
import registry.common.net.IpAddresses;
import registry.common.tls.ClientTls;

/** TLS on top of a connection of a check. */
public final class CheckTls {
    private CheckTls() {}

    /** Whom a certificate has to come from, and what it must name; empty for the host. */
    public record Options(ClientTls tls, String serverName) {}

    /**
     * A host name for the SNI extension, as Go sends it. The JDK itself omits names without a dot,
     * and its {@code SNIHostName} rejects underscores, which are common in container names.
     */
    private static final class ServerName extends SNIServerName {
        ServerName(String name) {
            super(
                    StandardConstants.SNI_HOST_NAME,
                    name.replaceFirst("\\.$", "").getBytes(StandardCharsets.UTF_8));
        }
    }

    /** Shakes hands within the time; both sockets are the caller's to close. */
    static Socket wrap(
            Socket plain, String host, Options options, Duration timeout, String... protocols)
            throws IOException {
        String name = options.serverName.isEmpty() ? host : options.serverName;
        SSLSocket socket = options.tls.over(plain, name);
        SSLParameters parameters = socket.getSSLParameters();
        parameters.setApplicationProtocols(protocols);
        if (!IpAddresses.isIp(name)) {
            parameters.setServerNames(List.of(new ServerName(name)));
        }
        socket.setSSLParameters(parameters);
        socket.setSoTimeout(Math.clamp(timeout.toMillis(), 1, Integer.MAX_VALUE));
        socket.startHandshake();
        return socket;
    }
}
