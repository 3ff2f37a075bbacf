package registry.rpc.transport;

import java.io.IOException;
import java.nio.channels.Pipe;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.FutureTask;
import registry.common.encryption.HandshakeRejectedException;
import registry.common.tls.TlsFiles;

/**
 * Predicts whether peers would accept a node's certificate, by running both sides of the RPC port's TLS handshake with
 * the node's own files. It uses no port.
 */
public final class TlsSelfTest {
    private TlsSelfTest() {}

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
        var mutual = new TransportTls.Config(
                config.ca(),
                config.certificate(),
                config.key(),
                /* verifyIncoming= */ true,
                /* allowAgents= */ false,
                /* verifyOutgoing= */ true,
                /* serverName= */ "",
                config.onlyTls13(),
                config.cipherSuites());
        // The listener has to borrow the client's certificate, so the dialer does not verify it.
        handshake(new TransportTls(mutual, TlsFiles.Trust.ANY), new TransportTls(mutual, TlsFiles.Trust.CA));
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
