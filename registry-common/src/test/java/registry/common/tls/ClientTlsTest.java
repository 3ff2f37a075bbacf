package registry.common.tls;

import static java.nio.charset.StandardCharsets.ISO_8859_1;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;
import static registry.testsupport.Waits.WAIT_SECONDS;

import java.io.DataInputStream;
import java.io.IOException;
import java.io.OutputStream;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.nio.file.Path;
import java.security.cert.CertificateExpiredException;
import java.time.Instant;
import java.util.concurrent.FutureTask;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import registry.testsupport.OpenSsl;

class ClientTlsTest {
    private static final ClientTls.Options OPTIONS = new ClientTls.Options("ca", "cert", "key", "name");

    /** Returns the ClientHello message, with one character for each byte. */
    private static String clientHello(String host, String serverName) throws Exception {
        var tls = new ClientTls(TlsFiles.NONE, false, serverName, OPTIONS);
        try (var server = new ServerSocket(0, 1, InetAddress.getLoopbackAddress());
                var plain = new Socket(server.getInetAddress(), server.getLocalPort())) {
            var hello = new FutureTask<>(() -> {
                try (Socket socket = server.accept()) {
                    var in = new DataInputStream(socket.getInputStream());
                    in.skipNBytes(3); // The record's type and version
                    return new String(in.readNBytes(in.readUnsignedShort()), ISO_8859_1);
                }
            });
            Thread.startVirtualThread(hello);
            assertThatThrownBy(tls.wrap(plain, host)::startHandshake).isInstanceOf(IOException.class);
            return hello.get(WAIT_SECONDS, TimeUnit.SECONDS);
        }
    }

    @ParameterizedTest
    @CsvSource({
        "consul,              '',          consul",
        "my_host.example.org, '',          my_host.example.org",
        "consul.example.org., '',          consul.example.org",
        "10.0.0.1,            consul:8501, consul"
    })
    void sendsAnyHostNameAsSni(String host, String serverName, String sent) throws Exception {
        assertThat(clientHello(host, serverName)).contains((char) sent.length() + sent);
    }

    @Test
    void sendsNoIpAddressAsSni() throws Exception {
        assertThat(clientHello("10.0.0.1", "")).doesNotContain("10.0.0.1");
    }

    @Test
    @Tag("verify")
    void acceptsExpiredCaButNoExpiredCertificateOfAgent(@TempDir Path directory) throws Exception {
        var openSsl = new OpenSsl(directory);
        openSsl.issue("root", "root", "/CN=Root", OpenSsl.CA);
        openSsl.issue("agent", "root", "/CN=Agent", "subjectAltName=DNS:agent");
        openSsl.run("x509 -req -in root.csr -signkey root.key -days 0 -extfile root.ext -out old-root.pem");
        openSsl.run("x509 -req -in agent.csr -CA root.pem -CAkey root.key -days 0 -extfile agent.ext -out old.pem");
        Instant expiry = Pem.certificates("cert", directory.resolve("old.pem"))
                .getFirst()
                .getNotAfter()
                .toInstant();
        await().until(() -> Instant.now().isAfter(expiry.plusMillis(1)));

        handshake(directory, "agent.pem");
        assertThatThrownBy(() -> handshake(directory, "old.pem"))
                .hasRootCauseInstanceOf(CertificateExpiredException.class);
    }

    private static void handshake(Path directory, String certificate) throws IOException {
        var agent = new TlsFiles(
                null,
                new TlsFile("cert", directory.resolve(certificate)),
                new TlsFile("key", directory.resolve("agent.key")));
        var ca = new TlsFiles(new TlsFile("ca", directory.resolve("old-root.pem")), null, null);
        var factory = agent.load(TlsFiles.Trust.CA).context().getServerSocketFactory();
        try (var server = factory.createServerSocket(0, 1, InetAddress.getLoopbackAddress());
                var plain = new Socket(server.getInetAddress(), server.getLocalPort())) {
            Thread.startVirtualThread(() -> {
                try (Socket socket = server.accept()) {
                    socket.getInputStream().transferTo(OutputStream.nullOutputStream());
                } catch (IOException e) {
                    // The client has closed the connection.
                }
            });
            new ClientTls(ca, true, "", OPTIONS).wrap(plain, "agent").startHandshake();
        }
    }
}
