package registry.cli;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import registry.testsupport.OpenSsl;

/** Tests the TLS cases of {@code validate -from-consul} that {@code CertificateFormsIT} omits. */
@Tag("verify")
class MigrationTlsCheckTest {
    @TempDir
    private static Path directory;

    @BeforeAll
    static void issueCertificates() throws IOException {
        var openSsl = new OpenSsl(directory);
        openSsl.issue("ca", "ca", "/CN=Root", OpenSsl.CA);
        openSsl.issue("foreign", "foreign", "/CN=Other", OpenSsl.CA);
        openSsl.issue("client", "ca", "/CN=a", "extendedKeyUsage=clientAuth");
        openSsl.issue("web", "ca", "/CN=a", "extendedKeyUsage=serverAuth");
        openSsl.issue("netscape", "ca", "/CN=a", "nsCertType=server");
        openSsl.issue("wildcard", "ca", "/CN=a", "subjectAltName=DNS:*.dc1.consul");
        // A certificate for zero days expires at the start of the current second.
        Files.copy(directory.resolve("web.key"), directory.resolve("expired.key"));
        openSsl.run("x509 -req -in web.csr -CA ca.pem -CAkey ca.key -days 0 -out expired.pem");
    }

    @ParameterizedTest
    @CsvSource(delimiter = '|', textBlock = """
                    client | client   | verify_server_hostname=true | 0 | PASSED:
                    client | ''       | auto_encrypt{tls=true}      | 0 | PASSED:
                    client | wildcard | ''                          | 0 | covers server.dc1.consul
                    client | wildcard | datacenter="dc2"            | 0 | PASSED:
                    client | netscape | ''                          | 1 | netscape.pem: servers with verify_incoming reject
                    client | netscape | verify_outgoing=false       | 0 | connects to servers without TLS
                    client | netscape | verify_outgoing=false ca_file="" | 0 | PASSED:
                    client | web      | ''                          | 0 | servers with verify_incoming reject
                    client | web      | verify_incoming=true        | 1 | TLS client authentication
                    client | foreign  | ''                          | 0 | does not lead to a CA in
                    client | foreign  | verify_incoming=true        | 1 | does not lead to a CA in
                    client | expired  | ''                          | 1 | has expired
                    client | absent   | ports{https=8501}           | 1 | absent.pem
                    server | wildcard | verify_server_hostname=true | 0 | PASSED:
                    server | netscape | ''                          | 0 | PASSED:
                    server | wildcard | verify_outgoing=false       | 0 | connects to servers without TLS
                    server | client   | ''                          | 1 | TLS server authentication
                    server | foreign  | ''                          | 1 | does not lead to a CA in
                    server | expired  | ''                          | 1 | has expired
                    server | ''       | ''                          | 1 | has no certificate
                    server | web      | tls_cipher_suites="NONE"    | 1 | tls_cipher_suites
                    server | web      | verify_incoming=true auto_encrypt{allow_tls=true} | 1 | TLS client authentication
                    server | wildcard | verify_incoming=true verify_outgoing=false        | 1 | verify_outgoing on every agent
                    server | wildcard | ca_file="" ca_path="/absent" ports{https=8501}    | 1 | ca_path: failed to read /absent
                    server | expired  | verify_outgoing=false ports{https=8501}           | 0 | HTTPS clients may reject it
                    server | web      | tls{https{key_file="/absent"}} ports{https=8501}  | 1 | failed to read /absent
                    server | web      | tls{https{key_file="/absent"}}                    | 0 | PASSED:
                    """)
    void onlyMigrationCheckTriesTheFiles(String role, String certificate, String hcl, int code, String text)
            throws IOException {
        String base = """
                bind_addr = "127.0.0.1" node_name = "n1" retry_join = ["127.0.0.2"] data_dir = "%1$s/data"
                server = %2$s bootstrap = %2$s verify_outgoing = true ca_file = "%1$s/ca.pem"
                """.formatted(directory, role.equals("server"));
        if (!certificate.isEmpty()) {
            base += "cert_file = \"%1$s.pem\" key_file = \"%1$s.key\"".formatted(directory.resolve(certificate));
        }
        Files.writeString(directory.resolve("base.hcl"), base);
        Files.writeString(directory.resolve("site.hcl"), hcl);

        try (var line = new CommandLine()) {
            CommandLine.Result result = line.run("validate", "-from-consul", directory.toString());

            assertThat(result.out()).containsOnlyOnce(text);
            assertThat(result.code()).isEqualTo(code);
            assertThat(line.run("validate", directory.toString()).code()).isZero();
        }
    }
}
