package registry.rpc.transport;

import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.net.Socket;
import java.nio.file.Path;
import java.security.cert.CertPathBuilderException;
import java.security.cert.CertPathValidatorException;
import java.security.cert.CertificateExpiredException;
import java.security.cert.CertificateNotYetValidException;
import java.security.cert.X509Certificate;
import java.time.Instant;
import java.util.List;
import java.util.concurrent.atomic.AtomicReference;
import javax.net.ssl.SSLContext;
import javax.net.ssl.SSLException;
import javax.net.ssl.SSLPeerUnverifiedException;
import javax.net.ssl.SSLSocket;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import registry.common.encryption.Admission;
import registry.common.encryption.HandshakeRejectedException;
import registry.common.encryption.Keyring;
import registry.common.tls.CertificateNames;
import registry.common.tls.CipherSuites;
import registry.common.tls.NameConstraints;
import registry.common.tls.TlsError;
import registry.common.tls.TlsFile;
import registry.common.tls.TlsFiles;

/**
 * Mutual TLS for the RPC port, using certificates from the cluster's CA. The first byte of an incoming connection shows
 * whether it uses TLS, so the port can accept connections with and without TLS. This allows TLS to be enabled with
 * rolling restarts: first install the certificates, then set {@code verify_outgoing}, and finally set
 * {@code verify_incoming}.
 */
public final class TransportTls {
    /** The content type of a TLS handshake record, which is the first byte that a TLS client sends. */
    static final int FIRST_BYTE = 0x16;

    private static final String[] TLS_13 = {"TLSv1.3"};
    private static final String[] TLS_12_AND_13 = {"TLSv1.3", "TLSv1.2"};

    private static final Logger log = LoggerFactory.getLogger(TransportTls.class);

    /** The current settings, shared with the instances that {@link #forDatacenter} returns. */
    private final AtomicReference<Current> current;

    /** The datacenter that outgoing connections lead to, or null for the local one. */
    private final @Nullable Remote remote;

    private record Remote(String datacenter, String domain) {
        String serverName(String datacenter) {
            return "server.%s.%s".formatted(datacenter, domain);
        }
    }

    private record Current(Config config, TlsFiles.Loaded loaded, List<String> suites) {
        static Current of(Config config, TlsFiles.Loaded loaded) throws IOException {
            String[] suites = CipherSuites.enabled(loaded.context(), config.cipherSuites);

            return new Current(config, loaded, List.of(suites));
        }
    }

    /**
     * The TLS settings of the RPC port.
     *
     * @param ca the file or directory that contains the trusted CA certificates
     * @param verifyIncoming whether incoming peers must use TLS and present a trusted certificate. If
     *     {@code allowAgents} is true, client agents need no certificate.
     * @param allowAgents whether client agents may connect over TLS without a certificate
     * @param verifyOutgoing whether outgoing connections use TLS and verify the server's certificate
     * @param serverName the name that server certificates must cover, or an empty string to skip hostname verification
     * @param onlyTls13 whether TLS 1.2 is disabled
     * @param cipherSuites the TLS 1.2 cipher suites, or an empty list for the defaults
     */
    public record Config(
            @Nullable TlsFile ca,
            @Nullable Path certificate,
            @Nullable Path key,
            boolean verifyIncoming,
            boolean allowAgents,
            boolean verifyOutgoing,
            String serverName,
            boolean onlyTls13,
            List<String> cipherSuites) {
        public boolean isUsed() {
            return ca != null || certificate != null || verifyIncoming || verifyOutgoing;
        }

        /** Returns the admission policy of an agent with these TLS settings and this keyring. */
        public Admission admission(Keyring keyring) {
            return new Admission(
                    Admission.of(keyring).keyRequired(), verifyIncoming, allowAgents, !serverName.isEmpty());
        }

        /** Returns the path of {@code ca}, or null if no CA is configured. */
        public @Nullable Path caPath() {
            return ca == null ? null : ca.path();
        }

        public TlsFiles files() {
            return new TlsFiles(ca, TlsFile.of("cert_file", certificate), TlsFile.of("key_file", key));
        }
    }

    /**
     * Loads the certificates and the private key.
     *
     * @throws IOException if a file is missing or invalid; the message is intended for the operator
     */
    public TransportTls(Config config) throws IOException {
        this(config, TlsFiles.Trust.CA);
        warnIfCertificateInvalid();
    }

    TransportTls(Config config, TlsFiles.Trust trust) throws IOException {
        this(new AtomicReference<>(Current.of(config, config.files().load(trust))), null);
    }

    private TransportTls(AtomicReference<Current> current, @Nullable Remote remote) {
        this.current = current;
        this.remote = remote;
    }

    /**
     * Returns an instance that shares these certificates but expects the server name {@code server.DATACENTER.DOMAIN}.
     * The name is ignored if hostname verification is disabled.
     *
     * @param datacenter the expected datacenter, or an empty string for the one that the peer announces
     */
    public TransportTls forDatacenter(String datacenter, String domain) {
        return new TransportTls(current, new Remote(datacenter, domain));
    }

    /**
     * Applies the settings and reloads the certificates, for use by new connections.
     *
     * @throws IOException if a file is invalid, in which case nothing changes
     */
    public void reload(Config next) throws IOException {
        current.set(Current.of(next, inUse().reload(next.files(), TlsFiles.Trust.CA)));
        warnIfCertificateInvalid();
    }

    private Config config() {
        return current.get().config;
    }

    private String serverName() {
        String configured = config().serverName;
        if (remote == null || configured.isEmpty()) {
            return configured;
        }
        return remote.datacenter.isEmpty() ? "" : remote.serverName(remote.datacenter);
    }

    private String[] suites() {
        return current.get().suites.toArray(String[]::new);
    }

    /** Returns the certificates that were last loaded successfully. */
    public TlsFiles.Loaded inUse() {
        return current.get().loaded;
    }

    private void warnIfCertificateInvalid() {
        inUse().validityError(Instant.now())
                .ifPresent(problem ->
                        log.warn("other nodes will reject this node's RPC certificate: reason=\"{}\"", problem));
    }

    private SSLContext context() {
        return inUse().context();
    }

    Admission admission(Keyring keyring) {
        return config().admission(keyring);
    }

    /** Returns whether outgoing connections use TLS and verify the server. */
    public boolean isUsedForOutgoing() {
        return config().verifyOutgoing;
    }

    boolean hasCertificate() {
        return config().certificate != null;
    }

    /**
     * Performs the server side of the TLS handshake. Blocks; closing {@code plain} aborts the handshake.
     *
     * @param in the socket's input, starting with its first byte
     */
    SSLSocket accept(Socket plain, InputStream in) throws IOException {
        var socket = (SSLSocket) context().getSocketFactory().createSocket(plain, in, false);
        socket.setEnabledProtocols(protocols());
        socket.setEnabledCipherSuites(suites());
        if (config().allowAgents) {
            socket.setWantClientAuth(config().verifyIncoming);
        } else {
            socket.setNeedClientAuth(config().verifyIncoming);
        }
        try {
            socket.startHandshake();
        } catch (SSLException e) {
            awaitPeerClose(plain);
            throw toRejection(e);
        }
        return socket;
    }

    /**
     * Waits for a rejected peer to close the connection. Closing it here with unread data would send a TCP reset, and
     * the peer could lose the TLS alert that explains the rejection.
     */
    private static void awaitPeerClose(Socket socket) {
        try {
            socket.shutdownOutput();
            socket.getInputStream().transferTo(OutputStream.nullOutputStream());
        } catch (IOException e) {
            // The peer has closed the connection, or the handshake has timed out.
        }
    }

    /** Converts a TLS failure to an exception whose message refers to the relevant configuration settings. */
    HandshakeRejectedException toRejection(SSLException failure) {
        String reason = String.valueOf(failure.getMessage());
        if (TlsError.ALERT_RECEIVED.matches(failure)) {
            String alert = TlsError.alertName(failure);
            reason = config().certificate == null
                    ? "the peer sent the TLS alert "
                            + alert
                            + "; if the peer requires a client certificate, set cert_file "
                            + "and key_file on this node, or set auto_encrypt.allow_tls on the servers"
                    : inUse().validityError(Instant.now())
                            .orElse(("the peer rejected this node's TLS settings or "
                                            + "the certificate in %s (TLS alert %s)")
                                    .formatted(config().certificate, alert));
        }
        for (Throwable cause = failure; cause != null; cause = cause.getCause()) {
            String message = String.valueOf(cause.getMessage());
            String problem = switch (cause) {
                case CertificateExpiredException e -> "has expired: " + message;
                case CertificateNotYetValidException e -> "is not valid yet: " + message;
                case CertPathBuilderException e -> "is not signed by a CA in " + config().caPath();
                case CertPathValidatorException e
                when NameConstraints.isViolation(e) -> "is invalid: " + NameConstraints.describe(e);
                default -> "";
            };
            reason = problem.isEmpty() ? reason : "the peer's certificate " + problem;
        }
        return new HandshakeRejectedException("TLS handshake failed: " + reason);
    }

    private String[] protocols() {
        return config().onlyTls13 ? TLS_13 : TLS_12_AND_13;
    }

    /** Performs the client side of the TLS handshake. Blocks; closing {@code plain} aborts the handshake. */
    SSLSocket dial(Socket plain) throws IOException {
        String serverName = serverName();
        String name = serverName.isEmpty() ? plain.getInetAddress().getHostAddress() : serverName;
        var socket = (SSLSocket) context().getSocketFactory().createSocket(plain, name, plain.getPort(), true);
        socket.setEnabledProtocols(protocols());
        socket.setEnabledCipherSuites(suites());
        try {
            socket.startHandshake();
        } catch (SSLException e) {
            throw toRejection(e);
        }
        // The JDK's own name check differs from the one in classify. It rejects underscores, and
        // accepts common names and partial wildcards.
        if (!serverName.isEmpty() && !hasName(socket, serverName)) {
            throw new HandshakeRejectedException(
                    "TLS handshake failed: the peer's certificate is not valid for " + serverName);
        }
        return socket;
    }

    /**
     * Rejects a dialed peer whose certificate does not cover the datacenter in its handshake. Does nothing within a
     * datacenter, or if hostname verification is disabled.
     */
    void verifyAnnouncedDatacenter(SSLSocket peer, PeerHandshake handshake) throws HandshakeRejectedException {
        if (remote == null || config().serverName.isEmpty()) {
            return;
        }
        String name = remote.serverName(handshake.from());
        if (!hasName(peer, name)) {
            throw new HandshakeRejectedException(
                    ("the peer's certificate does not cover its datacenter: it is not valid for %s; "
                                    + "check datacenter and cert_file on %s")
                            .formatted(name, peer.getInetAddress().getHostAddress()));
        }
    }

    /** Classifies the certificate that an incoming peer presented, if any. */
    Admission.Tls classify(SSLSocket peer) {
        if (certificate(peer) == null) {
            return Admission.Tls.NO_CERTIFICATE;
        }
        return hasName(peer, config().serverName) ? Admission.Tls.SERVER_CERTIFICATE : Admission.Tls.CLIENT_CERTIFICATE;
    }

    private static boolean hasName(SSLSocket peer, String name) {
        X509Certificate presented = certificate(peer);
        return presented != null && CertificateNames.covers(presented, name);
    }

    private static @Nullable X509Certificate certificate(SSLSocket peer) {
        try {
            return (X509Certificate) peer.getSession().getPeerCertificates()[0];
        } catch (SSLPeerUnverifiedException e) {
            return null;
        }
    }
}
