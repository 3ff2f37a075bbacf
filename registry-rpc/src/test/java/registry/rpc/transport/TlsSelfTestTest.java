package registry.rpc.transport;

import static org.assertj.core.api.Assertions.assertThatCode;

import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import registry.common.tls.TlsFile;
import registry.common.tls.TlsFiles;
import registry.testsupport.OpenSsl;

/** Tests which changes of the RPC certificate and the CAs a reload accepts. */
@Tag("verify")
class TlsSelfTestTest {
    private static final String NAME = "server.dc1.consul";

    @TempDir
    private static Path directory;

    @BeforeAll
    static void issueCertificates() throws IOException {
        var openSsl = new OpenSsl(directory);
        String name = "subjectAltName=DNS:" + NAME;
        openSsl.issue("old", "old", "/CN=Old", OpenSsl.CA);
        openSsl.issue("new", "new", "/CN=New", OpenSsl.CA);
        openSsl.issue("namesake", "namesake", "/CN=Old", OpenSsl.CA);
        openSsl.concatenate("both.pem", "old new");
        openSsl.issue("server", "old", "/CN=a", name);
        openSsl.issue("renewed", "old", "/CN=b", name);
        openSsl.issue("rotated", "new", "/CN=c", name);
        openSsl.issue("rotated2", "new", "/CN=d", name);
        openSsl.issue("lookalike", "namesake", "/CN=e", name);
        openSsl.issue("client", "old", "/CN=f", "extendedKeyUsage=clientAuth");
        openSsl.issue("unnamed", "old", "/CN=g", "subjectAltName=DNS:client.dc1.consul");
        openSsl.issue("https", "old", "/CN=h", name, "extendedKeyUsage=serverAuth");
        openSsl.issue("https2", "old", "/CN=i", name, "extendedKeyUsage=serverAuth");
        openSsl.issue("httpsRotated", "new", "/CN=j", name, "extendedKeyUsage=serverAuth");
        openSsl.issue("httpsUnnamed", "old", "/CN=k", "extendedKeyUsage=serverAuth");
        openSsl.issue("narrow", "narrow", "/CN=Narrow", OpenSsl.CA, "nameConstraints=critical,permitted;DNS:consul");
        openSsl.issue("inside", "narrow", "/CN=l", name);
        openSsl.issue("outside", "narrow", "/CN=m", name + ",DNS:example.com");
    }

    /** Returns the settings for the names of a CA file and a certificate, which are separated by a space. */
    private static TransportTls.Config config(String files, boolean verifies) {
        String[] names = files.split(" ", -1);
        return new TransportTls.Config(
                TlsFile.of("ca_file", directory.resolve(names[0] + ".pem")),
                directory.resolve(names[1] + ".pem"),
                directory.resolve(names[1] + ".key"),
                /* verifyIncoming= */ verifies,
                /* allowAgents= */ false,
                /* verifyOutgoing= */ verifies,
                verifies ? NAME : "",
                /* onlyTls13= */ false,
                List.of());
    }

    @ParameterizedTest
    @CsvSource(delimiter = '|', textBlock = """
            # role | verifies | in use       | next          | error
            server | true     | old server   | old renewed   |
            server | true     | old server   | old rotated   | does not lead to a CA
            server | true     | old server   | old lookalike | reject this certificate
            server | true     | old server   | old unnamed   | not valid for server.dc1.consul
            server | true     | old server   | old client    | reject this certificate
            server | true     | old server   | old https     | reject this certificate
            server | false    | old server   | old rotated   |
            server | true     | old https    | old https     |
            server | true     | narrow inside | narrow outside | do not permit the name example.com
            # The certificate in use lacks clientAuth
            server | true     | old https    | old https2    |
            server | true     | old https    | old renewed   |
            server | true     | old https    | old client    | reject this certificate
            server | true     | old https    | old httpsRotated | does not lead to a CA
            server | true     | old https    | old httpsUnnamed | not valid for server.dc1.consul
            # The rounds of a CA rotation, and the last one too early
            server | true     | old server   | both server   |
            server | true     | both server  | both rotated  |
            server | true     | both rotated | new rotated   |
            server | true     | both server  | new server    | does not lead to a CA
            client | true     | old unnamed  | old client    |
            client | true     | old client   | old rotated   | does not lead to a CA
            client | true     | old client   | old https     | reject this certificate
            # Certificates that serve only HTTPS
            client | true     | old rotated  | old rotated2  |
            client | true     | old https    | old rotated   |
            """)
    void rejectsOnlyCertificatesThatPeersWouldReject(
            String role, boolean verifies, String before, String after, String error) throws IOException {
        TlsFiles.Loaded inUse = config(before, verifies).files().load(TlsFiles.Trust.CA);

        var reload =
                assertThatCode(() -> TlsSelfTest.beforeReload(inUse, config(after, verifies), role.equals("server")));

        if (error == null) {
            reload.doesNotThrowAnyException();
        } else {
            reload.hasMessageContaining(error);
        }
    }
}
