package registry.agent.outbound;

import static org.assertj.core.api.Assertions.assertThatCode;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.io.IOException;
import java.io.OutputStream;
import java.net.InetAddress;
import java.net.Socket;
import java.nio.file.Files;
import java.nio.file.Path;
import javax.net.ssl.SSLContext;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import registry.common.tls.ClientTls;
import registry.common.tls.TlsFile;
import registry.common.tls.TlsFiles;
import registry.testsupport.OpenSsl;

/** A certificate whose name starts with "old" has expired, and has the subject and key of its valid namesake. */
@Tag("verify")
class TrustExpiryTest {
    private static final String NAME = "subjectAltName=DNS:web";

    @TempDir
    private static Path directory;

    private static OpenSsl openSsl;

    @BeforeAll
    static void issueCertificates() throws IOException {
        openSsl = new OpenSsl(directory);
        openSsl.issue("root", "root", "/CN=Root", OpenSsl.CA);
        openSsl.issue("rekeyed", "rekeyed", "/CN=Root", OpenSsl.CA);
        openSsl.issue("middle", "root", "/CN=Middle", OpenSsl.CA);
        openSsl.issue("leaf", "middle", "/CN=Leaf", NAME);
        openSsl.issue("self", "self", "/CN=Self", NAME);
        for (String name : new String[] {"root", "self"}) {
            openSsl.run("x509 -req -in %1$s.csr -signkey %1$s.key -days 0 -extfile %1$s.ext -out old-%1$s.pem"
                    .formatted(name));
            Files.copy(directory.resolve(name + ".key"), directory.resolve("old-" + name + ".key"));
        }
    }

    @ParameterizedTest
    @CsvSource({
        "leaf middle,          old-root,         Root",
        "leaf middle old-root, old-root,         Root",
        "leaf middle,          old-root rekeyed, Root",
        "old-self,             old-self,         Self"
    })
    void rejectsChainThatNeedsAnExpiredCertificate(String sent, String trusted, String subject) {
        assertThatThrownBy(() -> handshake(sent, trusted, true))
                .hasMessageStartingWith("x509: certificate \"CN=%s\" expired at ", subject);
        assertThatCode(() -> handshake(sent, trusted, false)).doesNotThrowAnyException();
    }

    @ParameterizedTest
    @CsvSource({
        "leaf middle,          root old-self",
        "leaf middle,          old-root root",
        "leaf middle old-root, root old-root",
        "leaf middle,          old-root middle",
        "self,                 old-self self"
    })
    void acceptsChainThatIsValidWithoutTheExpiredCertificate(String sent, String trusted) {
        assertThatCode(() -> handshake(sent, trusted, true)).doesNotThrowAnyException();
    }

    private static void handshake(String sent, String trusted, boolean verify) throws IOException {
        var chain = new TlsFile("cert_file", openSsl.concatenate("sent.pem", sent));
        var key = new TlsFile("key_file", directory.resolve(sent.split(" ", 2)[0] + ".key"));
        SSLContext target =
                new TlsFiles(null, chain, key).load(TlsFiles.Trust.CA).context();
        var ca = new TlsFiles(new TlsFile("ca_file", openSsl.concatenate("ca.pem", trusted)), null, null);
        var tls = new ClientTls(ca, verify, "", new ClientTls.Options("ca", "cert", "key", "name"));
        try (var server = target.getServerSocketFactory().createServerSocket(0, 1, InetAddress.getLoopbackAddress());
                var plain = new Socket(server.getInetAddress(), server.getLocalPort())) {
            Thread.startVirtualThread(() -> {
                try (Socket socket = server.accept()) {
                    socket.getInputStream().transferTo(OutputStream.nullOutputStream());
                } catch (IOException e) {
                    // The client has closed the connection.
                }
            });
            OutboundTls.wrap(plain, "web", new OutboundTls.Options(tls, "")).close();
        }
    }
}
