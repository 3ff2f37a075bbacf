package registry.cli.tls;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.io.ByteArrayInputStream;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.PrintStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.security.KeyStore;
import java.security.cert.CertPathValidator;
import java.security.cert.CertPathValidatorException;
import java.security.cert.CertificateFactory;
import java.security.cert.PKIXParameters;
import java.security.cert.TrustAnchor;
import java.security.cert.X509Certificate;
import java.time.Duration;
import java.time.Instant;
import java.util.Base64;
import java.util.List;
import java.util.Map;
import java.util.Set;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import registry.cli.CommandLine;
import registry.cli.client.AgentConnection;
import registry.cli.terminal.CommandException;
import registry.cli.terminal.Terminal;
import registry.common.cli.Flags;

/**
 * Tests the {@code registry tls} subcommands. The generated certificates are verified with the JDK's certificate parser
 * and path validator.
 */
@Tag("verify")
class TlsCommandsTest {
    private static final String SERVER_AUTH = "1.3.6.1.5.5.7.3.1";
    private static final String CLIENT_AUTH = "1.3.6.1.5.5.7.3.2";

    @TempDir
    static Path dir;

    private interface Command {
        void run(Flags flags, Terminal terminal, AgentConnection agent) throws Exception;
    }

    @BeforeAll
    static void createCa() throws Exception {
        assertThat(ca())
                .isEqualTo(
                        "==> Saved %1$s/consul-agent-ca.pem\n==> Saved %1$s/consul-agent-ca-key.pem\n".formatted(dir));
    }

    private static String run(String name, Command command, String... words) throws Exception {
        var out = new ByteArrayOutputStream();
        var terminal = new Terminal(
                new ByteArrayInputStream(new byte[0]),
                new PrintStream(out, true, UTF_8),
                new PrintStream(out, true, UTF_8),
                Map.of(),
                false,
                false);
        Flags flags = CommandLine.flags(name);
        flags.parse(List.of(words), Flags.Trailing.NONE);
        try (var agent = new AgentConnection(flags, terminal)) {
            command.run(flags, terminal, agent);
        }
        return out.toString(UTF_8);
    }

    private static String ca(String... words) throws Exception {
        return run("tls ca create", new TlsCommands(dir)::createCa, words);
    }

    private static String cert(String... words) throws Exception {
        return run("tls cert create", new TlsCommands(dir)::issue, words);
    }

    @Test
    void createsCaWithNameAndConstraints() throws Exception {
        ca(
                "-domain=d",
                "-common-name=Our, \"own\" CA",
                "-name-constraint",
                "-additional-name-constraint=e",
                "-additional-name-constraint=");

        X509Certificate authority = read("d-agent-ca.pem");
        assertThat(authority.getSubjectX500Principal().getName()).startsWith("CN=Our\\, \\\"own\\\" CA,");
        assertThat(authority.getCriticalExtensionOIDs()).contains("2.5.29.30");
        assertThat(authority.toString())
                .containsSubsequence("Permitted", "DNSName: e", "DNSName: d", "DNSName: localhost")
                .containsPattern("(?s)Permitted(?!.*DNSName: \\s)");

        assertThatThrownBy(() -> cert("-server", "-domain=d", "-additional-dnsname=www.f"))
                .hasMessageContaining("do not permit the name www.f");
        assertThat(cert("-server", "-domain=d", "-additional-dnsname=www.e")).contains("dc1-server-d-0.pem");
    }

    @Test
    void warnsOfAdditionalConstraintWithoutConstraint() throws Exception {
        assertThat(ca("-domain=w", "-additional-name-constraint=e")).contains("has no effect without -name-constraint");
    }

    @Test
    void acceptsOnlyFinalTrueAfterNameConstraint() throws Exception {
        for (String words : List.of("true", "-name-constraint false", "-name-constraint true -days=1")) {
            assertThatThrownBy(() -> ca(words.split(" ", -1))).hasMessageContaining("Unexpected argument");
        }

        ca("-domain=t", "-name-constraint", "true");

        assertThat(read("t-agent-ca.pem").toString()).containsSubsequence("Permitted", "DNSName: t");
    }

    private X509Certificate read(String file) throws Exception {
        return (X509Certificate) CertificateFactory.getInstance("X.509")
                .generateCertificate(new ByteArrayInputStream(Files.readAllBytes(dir.resolve(file))));
    }

    private void requireSigned(X509Certificate certificate, X509Certificate by) throws Exception {
        var parameters = new PKIXParameters(Set.of(new TrustAnchor(by, null)));
        parameters.setRevocationEnabled(false);
        CertPathValidator.getInstance("PKIX")
                .validate(CertificateFactory.getInstance("X.509").generateCertPath(List.of(certificate)), parameters);
    }

    @Test
    void caSignsServerAndClientCertificates() throws Exception {
        X509Certificate authority = read("consul-agent-ca.pem");
        assertThat(authority.getBasicConstraints()).isGreaterThanOrEqualTo(0);
        assertThat(authority.getKeyUsage()[5]).as("may sign certificates").isTrue();
        assertThat(Duration.between(Instant.now(), authority.getNotAfter().toInstant()))
                .isBetween(Duration.ofDays(1824), Duration.ofDays(1826));
        authority.verify(authority.getPublicKey());

        // Datacenter and node names may contain underscores, which Java rejects in host names.
        String node = "db_1.%s.%s".formatted("a".repeat(60), "b".repeat(60));
        cert("-server", "-dc", "my_dc", "-node", node, "-additional-ipaddress", "fd00::1");
        X509Certificate server = read("my_dc-server-consul-0.pem");
        requireSigned(server, authority);
        assertThat(server.getSubjectX500Principal().getName()).isEqualTo("CN=server.my_dc.consul");
        assertThat(server.getBasicConstraints()).isEqualTo(-1);
        assertThat(server.getExtendedKeyUsage()).contains(SERVER_AUTH, CLIENT_AUTH);
        assertThat(server.getSubjectAlternativeNames())
                .containsExactlyInAnyOrder(
                        List.of(2, "server.my_dc.consul"),
                        List.of(2, node + ".server.my_dc.consul"),
                        List.of(2, "localhost"),
                        List.of(7, "fd00:0:0:0:0:0:0:1"),
                        List.of(7, "127.0.0.1"));

        cert("-client", "-dc", "west", "-days", "10");
        X509Certificate client = read("west-client-consul-0.pem");
        requireSigned(client, authority);
        assertThat(client.getSubjectX500Principal().getName()).isEqualTo("CN=client.west.consul");
        assertThat(client.getNotAfter().toInstant()).isBefore(Instant.now().plus(Duration.ofDays(11)));
        cert("-client", "-dc", "west");
        assertThat(read("west-client-consul-1.pem").getSerialNumber()).isNotEqualTo(client.getSerialNumber());
        cert("-cli");
        assertThat(read("dc1-cli-consul-0.pem").getExtendedKeyUsage()).containsExactly(CLIENT_AUTH);
    }

    @Test
    void skipsEmptyNamesAndTrimsOthers() throws Exception {
        cert(
                "-client",
                "-dc=blank",
                "-node=",
                "-additional-dnsname=",
                "-additional-dnsname= web ",
                "-additional-ipaddress=",
                "-additional-ipaddress= 10.0.0.1 ");

        assertThat(read("blank-client-consul-0.pem").getSubjectAlternativeNames())
                .map(name -> name.get(1).toString())
                .containsExactlyInAnyOrder("client.blank.consul", "web", "localhost", "10.0.0.1", "127.0.0.1");
    }

    @Test
    void acceptsCaWithRsaKey() throws Exception {
        var keytool = new ProcessBuilder(
                        Path.of(System.getProperty("java.home"), "bin", "keytool")
                                .toString(),
                        "-genkeypair",
                        "-keyalg",
                        "RSA",
                        "-keysize",
                        "2048",
                        "-dname",
                        "CN=ours",
                        "-ext",
                        "bc=ca:true",
                        "-keystore",
                        dir.resolve("store").toString(),
                        "-storepass",
                        "secret")
                .redirectErrorStream(true)
                .start();
        assertThat(keytool.getInputStream().readAllBytes()).isNotNull();
        assertThat(keytool.waitFor()).isZero();
        var store = KeyStore.getInstance(dir.resolve("store").toFile(), "secret".toCharArray());
        write("ours.pem", "CERTIFICATE", store.getCertificate("mykey").getEncoded());
        write(
                "ours-key.pem",
                "PRIVATE KEY",
                store.getKey("mykey", "secret".toCharArray()).getEncoded());
        cert("-client", "-ca", "ours.pem", "-key", "ours-key.pem");
        requireSigned(read("dc1-client-consul-0.pem"), read("ours.pem"));
    }

    private void write(String file, String pemLabel, byte[] der) throws IOException {
        String text = Base64.getMimeEncoder().encodeToString(der);
        Files.writeString(
                dir.resolve(file), "-----BEGIN %1$s-----\n%2$s\n-----END %1$s-----\n".formatted(pemLabel, text));
    }

    @Test
    void protectsKeyFileAndDoesNotOverwriteIt() throws Exception {
        assertThat(PosixFilePermissions.toString(Files.getPosixFilePermissions(dir.resolve("consul-agent-ca-key.pem"))))
                .isEqualTo("rw-------");
        byte[] before = Files.readAllBytes(dir.resolve("consul-agent-ca-key.pem"));
        assertThatThrownBy(TlsCommandsTest::ca)
                .isInstanceOf(CommandException.class)
                .hasMessageContaining("consul-agent-ca.pem already exists.");
        assertThat(dir.resolve("consul-agent-ca-key.pem")).hasBinaryContent(before);
    }

    @Test
    void rejectsCertificateAndKeyOfDifferentCa() throws Exception {
        ca("-domain", "other");
        cert("-client", "-domain", "other");
        assertThatThrownBy(() -> requireSigned(read("dc1-client-other-0.pem"), read("consul-agent-ca.pem")))
                .isInstanceOf(CertPathValidatorException.class);
        assertThatThrownBy(() -> cert("-client", "-key", "other-agent-ca-key.pem"))
                .isInstanceOf(IOException.class)
                .hasMessageContaining("the key does not match the certificate in");
    }

    @Test
    void reportsInvalidFlags() {
        assertThatThrownBy(() -> cert("-server", "-domain", "none")).hasMessageStartingWith("Error reading CA: ");
        assertThatThrownBy(TlsCommandsTest::cert).hasMessage("Please provide either -server, -client, or -cli");
        assertThatThrownBy(() -> cert("-client", "-server"))
                .hasMessage("Please provide either -server, -client, or -cli");
        assertThatThrownBy(() -> cert("-client", "-node", "x")).hasMessage("-node requires -server");
        assertThatThrownBy(() -> cert("-client", "-additional-ipaddress", "web"))
                .hasMessageContaining("is not an IP address");
        assertThatThrownBy(() -> cert("-client", "-dc=idn", "-additional-dnsname=bücher.example"))
                .hasMessageContaining("\"bücher.example\": expected ASCII");
        assertThatThrownBy(() -> cert("-client", "-days", "0")).hasMessageContaining("-days");
    }
}
