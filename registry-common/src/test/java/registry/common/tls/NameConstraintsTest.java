package registry.common.tls;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.assertj.core.api.Assertions.catchIOException;

import java.io.IOException;
import java.net.URI;
import java.nio.ByteBuffer;
import java.nio.file.Path;
import javax.net.ssl.SSLEngine;
import javax.net.ssl.SSLEngineResult.HandshakeStatus;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;
import registry.testsupport.OpenSsl;

/** Tests handshakes with peers whose root CA has name constraints. */
@Tag("verify")
class NameConstraintsTest {
    @TempDir
    private static Path directory;

    private static OpenSsl openSsl;

    @BeforeAll
    static void issueAuthorities() throws IOException {
        openSsl = new OpenSsl(directory);
        openSsl.issue(
                "root",
                "root",
                "/CN=Root",
                OpenSsl.CA,
                "nameConstraints=critical,permitted;DNS:consul,permitted;IP:10.0.0.0/255.0.0.0,excluded;DNS:dc9.consul");
        openSsl.issue("middle", "root", "/CN=ca.example.com", OpenSsl.CA);
        openSsl.issue("misnamed", "root", "/CN=Misnamed", OpenSsl.CA, "subjectAltName=DNS:pki-int");
        openSsl.issue("free", "free", "/CN=Free", OpenSsl.CA);
        openSsl.issue("narrow", "free", "/CN=Narrow", OpenSsl.CA, "nameConstraints=critical,permitted;DNS:consul");
        openSsl.issue("dotted", "dotted", "/CN=Dotted", OpenSsl.CA, "nameConstraints=critical,permitted;DNS:.consul");
        // This CA permits the empty DNS name.
        openSsl.issue("blank", "blank", "/CN=Blank", OpenSsl.CA, "nameConstraints=critical,DER:3006a00430028200");
    }

    @ParameterizedTest
    @CsvSource(
            delimiter = '|',
            value = {
                "root   | a           | DNS:server.dc1.consul,IP:10.1.2.3 |",
                "middle | a.example   | DNS:*.eu_west.CONSUL              |",
                "root   | alice       | email:alice@example.com           |",
                "root   | 10.1.2.3    | IP:10.1.2.3                       |",
                "narrow | a           | DNS:a.consul                      |",
                "free   | a           | DNS:example.com                   |",
                "dotted | a           | DNS:a.consul,IP:127.0.0.1         |",
                "blank  | a           | DNS:example.com                   |",
                "root   | a           | DNS:a.consul,DNS:example.com      | example.com",
                "middle | a           | DNS:notconsul                     | notconsul",
                "root   | a           | DNS:server.dc9.consul             | server.dc9.consul",
                "root   | a           | DNS:a.consul,IP:192.0.2.1         | 192.0.2.1",
                "root   | 192.0.2.1   | IP:192.0.2.1                      | 192.0.2.1",
                "misnamed | a         | DNS:a.consul                      | pki-int",
                "dotted | a           | DNS:example.com                   | example.com",
            })
    void acceptsOnlyNamesThatTheRootPermits(String issuer, String commonName, String names, String rejected)
            throws IOException {
        TlsFiles files = issue(issuer, commonName, names);

        if (rejected == null) {
            handshake(files, TlsFiles.Trust.CA_OR_SYSTEM, TlsFiles.Trust.CA);
            assertThat(files.findConstraintViolation()).isEmpty();
        } else {
            String error = "do not permit the name " + rejected;
            assertThatThrownBy(() -> handshake(files, TlsFiles.Trust.CA_OR_SYSTEM, TlsFiles.Trust.ANY))
                    .hasMessageContaining(error);
            assertThatThrownBy(() -> handshake(files, TlsFiles.Trust.ANY, TlsFiles.Trust.CA))
                    .hasMessageContaining(error);
            assertThat(files.findConstraintViolation().orElseThrow()).contains("cert_file", error);
        }
    }

    @Test
    void constrainsCommonNameOnlyOfHttpsServer() throws IOException {
        TlsFiles files = issue("root", "jane.doe", "IP:10.1.2.3");

        handshake(files, TlsFiles.Trust.CA, TlsFiles.Trust.CA);
        assertThat(files.findConstraintViolation()).isEmpty();
        assertThatThrownBy(() -> handshake(files, TlsFiles.Trust.CA_OR_SYSTEM, TlsFiles.Trust.ANY))
                .hasMessageContaining("do not permit the name jane.doe");
    }

    @ParameterizedTest
    @ValueSource(strings = {"root", "narrow"})
    void commandAndValidationNameTheRejectedName(String issuer) throws IOException {
        TlsFiles files = issue(issuer, "a", "DNS:a.consul,DNS:example.com");
        String error = "do not permit the name example.com";

        IOException failure = catchIOException(() -> handshake(files, TlsFiles.Trust.CA_OR_SYSTEM, TlsFiles.Trust.ANY));

        assertThat(ClientTls.DEFAULT.explain(failure, URI.create("https://a.consul")))
                .hasMessageContaining(error);
        assertThat(files.findConstraintViolation().orElseThrow()).contains(error);
    }

    /** A peer that trusts the intermediate CA does not look at the root. */
    @Test
    void validationEndsAtTheFirstTrustedCa() throws IOException {
        TlsFiles issued = issue("misnamed", "a", "DNS:example.com");
        var ca = new TlsFile("ca_file", openSsl.concatenate("ca.pem", "root misnamed"));
        var files = new TlsFiles(ca, issued.certificate(), issued.key());

        handshake(files, TlsFiles.Trust.CA, TlsFiles.Trust.CA);
        assertThat(files.findConstraintViolation()).isEmpty();
    }

    private static TlsFiles issue(String issuer, String commonName, String names) throws IOException {
        openSsl.issue("leaf", issuer, "/CN=" + commonName, "subjectAltName=" + names);
        return new TlsFiles(
                new TlsFile("ca_file", openSsl.concatenate("ca.pem", "root free blank dotted")),
                new TlsFile("cert_file", openSsl.concatenate("chain.pem", "leaf " + issuer)),
                new TlsFile("key_file", directory.resolve("leaf.key")));
    }

    private static void handshake(TlsFiles files, TlsFiles.Trust clientTrust, TlsFiles.Trust serverTrust)
            throws IOException {
        SSLEngine client = files.load(clientTrust).context().createSSLEngine();
        SSLEngine server = files.load(serverTrust).context().createSSLEngine();
        client.setUseClientMode(true);
        server.setUseClientMode(false);
        server.setNeedClientAuth(true);
        ByteBuffer toServer = ByteBuffer.allocate(1 << 16);
        ByteBuffer toClient = ByteBuffer.allocate(1 << 16);
        client.beginHandshake();
        server.beginHandshake();
        while (server.getHandshakeStatus() != HandshakeStatus.NOT_HANDSHAKING) {
            step(client, toClient, toServer);
            step(server, toServer, toClient);
        }
    }

    private static void step(SSLEngine engine, ByteBuffer in, ByteBuffer out) throws IOException {
        engine.wrap(ByteBuffer.allocate(0), out);
        engine.unwrap(in.flip(), ByteBuffer.allocate(1 << 16));
        in.compact();
        for (Runnable task; (task = engine.getDelegatedTask()) != null; ) {
            task.run();
        }
    }
}
