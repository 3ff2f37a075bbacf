package registry.common.tls;

import static java.nio.charset.StandardCharsets.US_ASCII;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.catchIOException;

import java.io.IOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.KeyStore;
import java.util.concurrent.CompletableFuture;
import javax.net.ssl.KeyManagerFactory;
import javax.net.ssl.SSLContext;
import javax.net.ssl.SSLSocket;
import javax.net.ssl.TrustManagerFactory;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Causes each error in a real handshake, so that a changed message is noticed. */
class TlsErrorTest {
    private SSLContext withKey;
    private SSLContext withoutKey;
    private Socket clientSocket;
    private Socket serverSocket;

    private record Failures(IOException client, IOException server) {}

    @BeforeEach
    void connect(@TempDir Path directory) throws Exception {
        Path certificate = Files.writeString(directory.resolve("cert.pem"), PemTest.CERTIFICATE);
        Path key = Files.writeString(directory.resolve("key.pem"), PemTest.KEY);
        KeyStore store = KeyStore.getInstance("PKCS12");
        store.load(null, null);
        store.setEntry(
                "x",
                TlsFiles.loadKeyPair(TlsFile.of("cert", certificate), TlsFile.of("key", key)),
                new KeyStore.PasswordProtection(new char[0]));
        var keys = KeyManagerFactory.getInstance("PKIX");
        keys.init(store, new char[0]);
        var trust = TrustManagerFactory.getInstance("PKIX");
        trust.init(store);
        withKey = SSLContext.getInstance("TLS");
        withKey.init(keys.getKeyManagers(), trust.getTrustManagers(), null);
        withoutKey = SSLContext.getInstance("TLS");
        withoutKey.init(null, trust.getTrustManagers(), null);
        try (var listener = new ServerSocket(0, 1, InetAddress.getLoopbackAddress())) {
            clientSocket = new Socket(listener.getInetAddress(), listener.getLocalPort());
            serverSocket = listener.accept();
        }
    }

    @AfterEach
    void close() throws IOException {
        clientSocket.close();
        serverSocket.close();
    }

    // The TLS sockets leave the connection open, so that a TCP reset cannot overtake an alert.

    private SSLSocket client() throws IOException {
        return (SSLSocket) withoutKey.getSocketFactory().createSocket(clientSocket, "x", 1, false);
    }

    private SSLSocket server(SSLContext context) throws IOException {
        return (SSLSocket) context.getSocketFactory().createSocket(serverSocket, null, false);
    }

    private static Failures handshake(SSLSocket client, SSLSocket server) {
        var onServer = CompletableFuture.supplyAsync(
                () -> catchIOException(server::startHandshake), Thread::startVirtualThread);
        return new Failures(catchIOException(client::startHandshake), onServer.join());
    }

    private static void assertMatches(Throwable failure, TlsError... expected) {
        assertThat(TlsError.values())
                .filteredOn(error -> error.matches(failure))
                .as("%s", failure)
                .containsExactlyInAnyOrder(expected);
    }

    @Test
    void recognizesPlaintextPeer() throws IOException {
        serverSocket.getOutputStream().write("HTTP/1.1 400 Bad Request\r\n".getBytes(US_ASCII));
        assertMatches(catchIOException(client()::startHandshake), TlsError.PLAINTEXT_PEER);
    }

    @Test
    void recognizesServerWithoutCertificate() throws IOException {
        IOException failure = handshake(client(), server(withoutKey)).client();
        assertMatches(failure, TlsError.NO_COMMON_PARAMETERS, TlsError.ALERT_RECEIVED);
        assertThat(TlsError.alertName(failure)).isEqualTo("handshake_failure");
    }

    @Test
    void recognizesDifferentVersions() throws IOException {
        SSLSocket client = client();
        client.setEnabledProtocols(new String[] {"TLSv1.2"});
        SSLSocket server = server(withKey);
        server.setEnabledProtocols(new String[] {"TLSv1.3"});
        IOException failure = handshake(client, server).client();
        assertMatches(failure, TlsError.NO_COMMON_PARAMETERS, TlsError.ALERT_RECEIVED);
        assertThat(TlsError.alertName(failure)).isEqualTo("protocol_version");
    }

    @Test
    void recognizesMissingClientCertificate() throws IOException {
        SSLSocket server = server(withKey);
        server.setNeedClientAuth(true);
        assertMatches(handshake(client(), server).server(), TlsError.NO_CLIENT_CERTIFICATE);
    }
}
