package registry.agent.outbound;

import java.io.IOException;
import java.net.Socket;
import java.security.cert.Certificate;
import java.security.cert.CertificateParsingException;
import java.security.cert.X509Certificate;
import java.util.Collections;
import java.util.List;
import java.util.stream.Stream;
import javax.net.ssl.SSLException;
import javax.net.ssl.SSLParameters;
import javax.net.ssl.SSLSession;
import javax.net.ssl.SSLSessionContext;
import javax.net.ssl.SSLSocket;
import registry.common.tls.ClientTls;
import registry.common.tls.TlsError;

/** TLS support for the connections of health checks and watch handlers. */
public final class OutboundTls {
    private OutboundTls() {}

    /**
     * The TLS settings of a connection.
     *
     * @param serverName the name to send with SNI and to verify, or an empty string to use the target host
     */
    public record Options(ClientTls tls, String serverName) {}

    /**
     * Performs a TLS handshake on a socket from {@link TcpDialer} and returns the TLS socket. The caller must close
     * both {@code plain} and the returned socket.
     */
    public static Socket wrap(Socket plain, String host, Options options, String... protocols) throws IOException {
        String name = options.serverName.isEmpty() ? host : options.serverName;
        preventResumption(options.tls);
        SSLSocket socket = options.tls.wrap(plain, name);
        SSLParameters parameters = socket.getSSLParameters();
        parameters.setApplicationProtocols(protocols);
        socket.setSSLParameters(parameters);
        handshake(socket);
        List<X509Certificate> trusted = options.tls.load().trusted();
        if (!trusted.isEmpty()) {
            Certificate[] chain = socket.getSession().getPeerCertificates();
            TrustExpiry.check(Stream.of(chain).map(X509Certificate.class::cast).toList(), trusted);
        }
        return socket;
    }

    private static void handshake(SSLSocket socket) throws IOException {
        try {
            socket.startHandshake();
        } catch (SSLException e) {
            // The JDK parses more strictly than Go, and states the reason only in the cause.
            if (e.getCause() instanceof CertificateParsingException cause) {
                throw new SSLException(
                        "failed to parse the server's certificate: %s; issue a new certificate, because tls_skip_verify does not skip parsing"
                                .formatted(cause.getMessage()),
                        e);
            }
            if (TlsError.NO_COMMON_PARAMETERS.matches(e)) {
                throw new SSLException(
                        e.getMessage()
                                + ": the server may require a client certificate, or use a TLS version, a cipher suite "
                                + "or a signature algorithm (such as MD5) that the agent does not support",
                        e);
            }
            throw e;
        }
    }

    /** A resumed session skips the verification, so an expired certificate would keep passing. */
    private static void preventResumption(ClientTls tls) throws IOException {
        SSLSessionContext sessions = tls.load().context().getClientSessionContext();
        for (byte[] id : Collections.list(sessions.getIds())) {
            SSLSession session = sessions.getSession(id);
            if (session != null) {
                session.invalidate();
            }
        }
    }
}
