package registry.rpc.transport;

import java.io.ByteArrayInputStream;
import java.io.IOException;
import java.io.OutputStream;
import java.net.Socket;
import java.nio.file.Path;
import java.security.cert.CertPathBuilderException;
import java.security.cert.CertificateException;
import java.security.cert.CertificateExpiredException;
import java.security.cert.CertificateNotYetValidException;
import java.security.cert.CertificateParsingException;
import java.security.cert.X509Certificate;
import java.time.Instant;
import java.util.Arrays;
import java.util.Collection;
import java.util.Comparator;
import java.util.List;
import java.util.concurrent.atomic.AtomicReference;
import javax.net.ssl.SSLContext;
import javax.net.ssl.SSLException;
import javax.net.ssl.SSLParameters;
import javax.net.ssl.SSLPeerUnverifiedException;
import javax.net.ssl.SSLSocket;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import registry.common.tls.CipherSuites;
import registry.common.tls.TlsFile;
import registry.common.tls.TlsFiles;
import registry.rpc.encryption.Admission;
import registry.rpc.encryption.HandshakeRejectedException;
import registry.rpc.encryption.Keyring;

/**
 * TLS between nodes, with certificates of the cluster's own authority on both ends. The first byte
 * of an incoming connection tells whether it uses TLS, so a cluster can be changed over node by
 * node: certificates first, then {@code verify_outgoing}, {@code verify_incoming} last.
 */
public final class TransportTls {
    /** A TLS record of the kind that each handshake begins with. */
    static final int FIRST_BYTE = 0x16;

    private static final String[] TLS_13 = {"TLSv1.3"};
    private static final String[] TLS_12_AND_13 = {"TLSv1.3", "TLSv1.2"};
    private static final int DNS_NAME = 2;

    private static final Logger LOG = LoggerFactory.getLogger(TransportTls.class);

    /** Of the files as they were read last; one for all names. */
    private final AtomicReference<TlsFiles.Loaded> loaded;

    private final Config config;
    private final String serverName;
    private final String[] suites;

    /**
     * TLS of the server port.
     *
     * @param ca the authorities that peers' certificates are believed by: a file of certificates,
     *     or a directory of such files
     * @param verifyIncoming whoever comes without TLS, or without such a certificate, is refused
     * @param allowAgents agents that come with TLS need no certificate for calls
     * @param verifyOutgoing TLS is spoken to whoever is dialled, who must have such a certificate
     * @param serverName what the certificate of a server must name; empty when that is not asked
     * @param onlyTls13 TLS 1.2 is not spoken
     * @param cipherSuites for TLS 1.2; none for the default
     */
    public record Config(
            @Nullable Path ca,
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
                    Admission.of(keyring).keyRequired(),
                    verifyIncoming,
                    allowAgents,
                    !serverName.isEmpty());
        }

        private TlsFiles files() {
            return new TlsFiles(
                    TlsFile.of("ca_file", ca),
                    TlsFile.of("cert_file", certificate),
                    TlsFile.of("key_file", key));
        }
    }

    /**
     * @throws IOException with a message for the user, when the files can't be used
     */
    public TransportTls(Config config) throws IOException {
        this.config = config;
        serverName = config.serverName;
        loaded = new AtomicReference<>(config.files().load(TlsFiles.Trust.CA));
        suites = CipherSuites.enabled(context(), config.cipherSuites);
        // Under the C1 compiler, ChaCha20 needs a third of AES-GCM's CPU for large messages.
        Arrays.sort(suites, Comparator.comparing(suite -> !suite.contains("CHACHA20")));
        warn();
    }

    private TransportTls(TransportTls files, String serverName) {
        this.loaded = files.loaded;
        this.config = files.config;
        this.suites = files.suites;
        this.serverName = serverName;
    }

    /**
     * The same files for connections to servers with another name, if names are asked for at all.
     *
     * @param name empty for any
     */
    public TransportTls to(String name) {
        return new TransportTls(this, config.serverName.isEmpty() ? "" : name);
    }

    /**
     * Reads the files again, for connections that begin from now on. While they can't be used, the
     * old ones count.
     */
    public void reload(Config next) {
        try {
            loaded.set(loaded.get().renewed(next.files(), TlsFiles.Trust.CA));
            warn();
        } catch (IOException e) {
            LOG.error("the servers' port keeps its old certificates: {}", e.getMessage());
        }
    }

    /** What was read last from files that could be used. */
    public TlsFiles.Loaded inUse() {
        return loaded.get();
    }

    private void warn() {
        loaded.get()
                .fault(Instant.now())
                .ifPresent(fault -> LOG.warn("{}: other nodes will refuse it", fault));
    }

    private SSLContext context() {
        return loaded.get().context();
    }

    Admission admission(Keyring keyring) {
        return config.admission(keyring);
    }

    boolean isSpokenToOthers() {
        return config.verifyOutgoing;
    }

    boolean hasCertificate() {
        return config.certificate != null;
    }

    /**
     * Shakes hands with whoever came; closing {@code plain} ends it at any time.
     *
     * @param read what has been read of it already
     */
    SSLSocket accept(Socket plain, byte[] read) throws IOException {
        var socket =
                (SSLSocket)
                        context()
                                .getSocketFactory()
                                .createSocket(plain, new ByteArrayInputStream(read), false);
        socket.setEnabledProtocols(protocols());
        socket.setEnabledCipherSuites(suites);
        if (config.allowAgents) {
            socket.setWantClientAuth(config.verifyIncoming);
        } else {
            socket.setNeedClientAuth(config.verifyIncoming);
        }
        try {
            socket.startHandshake();
        } catch (SSLException e) {
            awaitEnd(plain);
            throw refusal(e);
        }
        return socket;
    }

    /** The alert that tells the other end why is lost if this end closes while bytes come. */
    private static void awaitEnd(Socket refused) {
        try {
            refused.shutdownOutput();
            refused.getInputStream().transferTo(OutputStream.nullOutputStream());
        } catch (IOException e) {
            // It has closed the connection, or has had its time for the handshake.
        }
    }

    /** Why TLS has failed, in the words of the configuration. */
    HandshakeRejectedException refusal(SSLException failure) {
        String why = String.valueOf(failure.getMessage());
        if (why.contains("fatal alert")) {
            why =
                    config.certificate == null
                            ? "the other end asks for a certificate: set cert_file and key_file, or on the servers auto_encrypt.allow_tls"
                            : loaded.get()
                                    .fault(Instant.now())
                                    .orElse(
                                            "the other end does not accept the certificate in %s (%s)"
                                                    .formatted(
                                                            config.certificate,
                                                            why.substring(
                                                                    why.lastIndexOf(' ') + 1)));
        }
        for (Throwable cause = failure; cause != null; cause = cause.getCause()) {
            String message = String.valueOf(cause.getMessage());
            String fault =
                    switch (cause) {
                        case CertificateExpiredException e -> "has expired: " + message;
                        case CertificateNotYetValidException e -> "is not valid yet: " + message;
                        case CertPathBuilderException e -> "is of no authority in " + config.ca;
                        case CertificateException e when message.startsWith("No ") ->
                                "does not name " + serverName;
                        default -> "";
                    };
            why = fault.isEmpty() ? why : "the certificate of the other end " + fault;
        }
        return new HandshakeRejectedException("TLS failed: " + why);
    }

    private String[] protocols() {
        return config.onlyTls13 ? TLS_13 : TLS_12_AND_13;
    }

    /** Shakes hands with whoever was dialled; closing {@code plain} ends it at any time. */
    SSLSocket dial(Socket plain) throws IOException {
        String name = serverName.isEmpty() ? plain.getInetAddress().getHostAddress() : serverName;
        var socket =
                (SSLSocket)
                        context()
                                .getSocketFactory()
                                .createSocket(plain, name, plain.getPort(), true);
        SSLParameters parameters = socket.getSSLParameters();
        parameters.setProtocols(protocols());
        parameters.setCipherSuites(suites);
        if (!serverName.isEmpty()) {
            parameters.setEndpointIdentificationAlgorithm("HTTPS");
        }
        socket.setSSLParameters(parameters);
        try {
            socket.startHandshake();
        } catch (SSLException e) {
            throw refusal(e);
        }
        return socket;
    }

    /** Classifies the certificate that an incoming peer presented, if any. */
    Admission.Tls classify(SSLSocket peer) throws IOException {
        X509Certificate shown = certificate(peer);
        if (shown == null) {
            return Admission.Tls.NO_CERTIFICATE;
        }
        try {
            Collection<List<?>> names = shown.getSubjectAlternativeNames();
            return names != null && names.stream().anyMatch(this::isServers)
                    ? Admission.Tls.SERVER_CERTIFICATE
                    : Admission.Tls.CLIENT_CERTIFICATE;
        } catch (CertificateParsingException e) {
            throw new IOException("a certificate that can't be read", e);
        }
    }

    private boolean isServers(List<?> name) {
        return name.getFirst().equals(DNS_NAME)
                && config.serverName.equalsIgnoreCase(String.valueOf(name.get(1)));
    }

    private static @Nullable X509Certificate certificate(SSLSocket peer) {
        try {
            return (X509Certificate) peer.getSession().getPeerCertificates()[0];
        } catch (SSLPeerUnverifiedException e) {
            return null;
        }
    }
}
