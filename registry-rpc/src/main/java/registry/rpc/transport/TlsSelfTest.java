package registry.rpc.transport;

import java.io.IOException;
import java.nio.channels.Pipe;
import java.security.cert.CertificateParsingException;
import java.security.cert.X509Certificate;
import java.time.Instant;
import java.util.List;
import java.util.Set;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.FutureTask;
import registry.common.encryption.HandshakeRejectedException;
import registry.common.tls.TlsFiles;

/**
 * Predicts whether peers would accept a node's certificate, by running both sides of the RPC port's TLS handshake with
 * the node's own files. It uses no port.
 */
public final class TlsSelfTest {
    /** The extended key usage clientAuth (RFC 5280, section 4.2.1.12). */
    private static final String CLIENT_AUTH = "1.3.6.1.5.5.7.3.2";

    private TlsSelfTest() {}

    /**
     * Tests the certificate and the CAs that a reload would put into effect. These cases are exempt, because the test
     * could fail in a working cluster:
     *
     * <ul>
     *   <li>The certificate in use is not from one of the node's own CAs or, on a client agent, excludes clientAuth. It
     *       then serves only HTTPS, or the peers trust other CAs.
     *   <li>Neither the certificate nor the CAs have changed.
     *   <li>The new certificate is not valid yet, because this host's clock may be behind.
     * </ul>
     *
     * <p>If a server's certificate in use excludes clientAuth, the new one is tested only as a server certificate.
     *
     * @throws IOException if a file is invalid, or if peers with the same settings would reject the certificate
     */
    public static void beforeReload(TlsFiles.Loaded inUse, TransportTls.Config next, boolean isServer)
            throws IOException {
        boolean isVerified = next.verifyIncoming() || next.verifyOutgoing();
        if (!isVerified || !(isServer ? inUse.authority() != null : mayIdentifyClient(inUse))) {
            return;
        }
        TlsFiles.Loaded loaded = next.files().load(TlsFiles.Trust.CA);
        X509Certificate certificate = loaded.certificate();
        if (certificate == null
                || loaded.validityError(Instant.now()).isPresent()
                || (certificate.equals(inUse.certificate())
                        && Set.copyOf(loaded.trusted()).equals(Set.copyOf(inUse.trusted())))) {
            return;
        }
        try {
            if (!isServer) {
                asClient(next);
            } else if (mayIdentifyClient(inUse)) {
                asServer(next);
            } else {
                asServer(withVerification(next, /* verifyIncoming= */ false, next.serverName()));
            }
        } catch (IOException e) {
            throw new IOException(describeRejection(next, loaded, "other nodes would", e), e);
        }
    }

    /** Returns whether the certificate names a trusted CA as its issuer, and does not exclude clientAuth. */
    public static boolean mayIdentifyClient(TlsFiles.Loaded loaded) {
        X509Certificate certificate = loaded.certificate();
        try {
            List<String> usages = certificate == null ? null : certificate.getExtendedKeyUsage();
            return loaded.authority() != null && (usages == null || usages.contains(CLIENT_AUTH));
        } catch (CertificateParsingException e) {
            return loaded.authority() != null;
        }
    }

    /** Returns the message for a failed test, in which {@code peers} precedes the word "reject". */
    public static String describeRejection(
            TransportTls.Config config, TlsFiles.Loaded loaded, String peers, IOException failure) {
        // The handshake does not name this cause, because a client withholds such a certificate.
        String reason = loaded.authority() == null
                ? "its chain does not lead to a CA in " + config.caPath()
                : failure.getMessage();
        return ("%s: %s reject this certificate: %s. Replace it with one that meets the "
                        + "\"Certificate requirements\" in docs/guides/tls.md")
                .formatted(loaded.file(), peers, reason);
    }

    /**
     * Connects two servers that both have these settings.
     *
     * @throws HandshakeRejectedException if either side rejects the other
     * @throws IOException if a file is invalid
     */
    public static void asServer(TransportTls.Config config) throws IOException {
        var server = new TransportTls(config, TlsFiles.Trust.CA);
        handshake(server, server);
    }

    /**
     * Connects a client agent to a server that trusts the same CAs and sets {@code verify_incoming}. Throws like
     * {@link #asServer}.
     */
    public static void asClient(TransportTls.Config config) throws IOException {
        TransportTls.Config mutual = withVerification(config, /* verifyIncoming= */ true, /* serverName= */ "");
        // The listener has to borrow the client's certificate, so the dialer does not verify it.
        handshake(new TransportTls(mutual, TlsFiles.Trust.ANY), new TransportTls(mutual, TlsFiles.Trust.CA));
    }

    private static TransportTls.Config withVerification(
            TransportTls.Config config, boolean verifyIncoming, String serverName) {
        return new TransportTls.Config(
                config.ca(),
                config.certificate(),
                config.key(),
                verifyIncoming,
                /* allowAgents= */ false,
                /* verifyOutgoing= */ true,
                serverName,
                config.onlyTls13(),
                config.cipherSuites());
    }

    private static void handshake(TransportTls dialer, TransportTls listener) throws IOException {
        Pipe toListener = Pipe.open();
        Pipe toDialer = Pipe.open();
        try (var outgoing = new PipeSocket(toDialer, toListener);
                var incoming = new PipeSocket(toListener, toDialer)) {
            var accepted = new FutureTask<>(() -> {
                try {
                    return listener.accept(incoming, incoming.getInputStream());
                } finally {
                    incoming.shutdownOutput();
                }
            });
            Thread.startVirtualThread(accepted);
            dialer.dial(outgoing);
            // With TLS 1.3, the dialer finishes before the listener has verified its certificate.
            outgoing.shutdownOutput();
            accepted.get();
        } catch (ExecutionException e) {
            throw e.getCause() instanceof IOException failure ? failure : new IOException(e);
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            throw new IOException("interrupted", e);
        }
    }
}
