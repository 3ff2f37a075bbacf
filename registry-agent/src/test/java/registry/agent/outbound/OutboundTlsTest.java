package registry.agent.outbound;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThatCode;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.io.IOException;
import java.net.Socket;
import java.nio.file.Path;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import registry.common.net.HostPort;
import registry.common.tls.ClientTls;
import registry.testsupport.OpenSsl;

/** Tests {@code tls_skip_verify} against OpenSSL, which serves certificates that the JDK rejects. */
class OutboundTlsTest {
    private static final String NAME = "subjectAltName=DNS:web";

    @TempDir
    private Path directory;

    private OpenSsl openSsl;

    @BeforeEach
    void createOpenSsl() {
        openSsl = new OpenSsl(directory);
    }

    @Test
    void acceptsSelfSignedCertificate() throws IOException {
        openSsl.issue("web", "web", "/CN=other", NAME);

        assertThatCode(() -> handshake("")).doesNotThrowAnyException();
    }

    @Test
    void namesTheCauseIfCertificateCannotBeParsed() throws IOException {
        openSsl.issue("web", "web", "/", NAME);

        assertThatThrownBy(() -> handshake(""))
                .hasMessageStartingWith("failed to parse the server's certificate: Empty issuer DN");
    }

    @Test
    void namesTheCauseIfChainIsTooLong() throws IOException {
        openSsl.issue("web", "web", "/CN=web", NAME);
        openSsl.concatenate("chain.pem", "web ".repeat(10).strip());

        assertThatThrownBy(() -> handshake("-cert_chain chain.pem")).hasMessageContaining("certificate chain length");
    }

    @Test
    void namesTheCauseIfSignatureUsesMd5() throws IOException {
        openSsl.run("req -x509 -newkey rsa:2048 -md5 -nodes -subj /CN=web -keyout web.key -out web.pem");

        assertThatThrownBy(() -> handshake("-cipher DEFAULT:@SECLEVEL=0")).hasMessageContaining("signature algorithm");
    }

    private void handshake(String serverOptions) throws IOException {
        String command = "openssl s_server -accept 127.0.0.1:0 -cert web.pem -key web.key " + serverOptions;
        Process server = new ProcessBuilder(command.strip().split(" ", -1))
                .directory(directory.toFile())
                .redirectErrorStream(true)
                .start();
        try {
            String listening = server.inputReader(UTF_8)
                    .lines()
                    .filter(line -> line.startsWith("ACCEPT "))
                    .findFirst()
                    .orElseThrow();
            HostPort address = HostPort.parse(listening.substring("ACCEPT ".length()), -1);
            try (var plain = new Socket(address.host(), address.port())) {
                OutboundTls.wrap(plain, "web", new OutboundTls.Options(ClientTls.INSECURE, ""))
                        .close();
            }
        } finally {
            server.destroyForcibly().onExit().join();
        }
    }
}
