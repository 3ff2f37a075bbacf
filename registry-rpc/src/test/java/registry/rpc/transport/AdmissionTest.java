package registry.rpc.transport;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.net.InetAddress;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.List;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;
import registry.common.encryption.Admission;
import registry.common.encryption.Admission.Credentials;
import registry.common.encryption.Admission.Port;
import registry.common.encryption.Admission.Role;
import registry.common.encryption.Admission.Tls;
import registry.common.encryption.Keyring;
import registry.common.tls.TlsFile;

/**
 * Tests the roles that peers obtain on the RPC port and the gossip port, for every combination of encryption and TLS
 * settings, on this host and on another one.
 */
class AdmissionTest {
    private static final String KEY = "pUqJrVyVRj5jsiYEkM/tFQYfWyJIv4s3XkvDwy7Cu5s=";

    /**
     * The expected roles on the RPC port. The first four columns are settings: key required, verify_incoming, allow_tls
     * and verify_server_hostname ("*" matches both values). The last four are the roles of a peer with no credentials,
     * only the key, only a client certificate, and only a server certificate.
     */
    private static final List<String> RPC_TABLE = List.of(
            "no  no  *   *    SERVER SERVER SERVER    SERVER",
            "yes no  *   *    NONE   SERVER NONE      NONE",
            "*   yes no  no   NONE   NONE   SERVER    SERVER",
            "*   yes no  yes  NONE   NONE   FEDERATED SERVER",
            "no  yes yes no   CLIENT CLIENT SERVER    SERVER",
            "no  yes yes yes  CLIENT CLIENT FEDERATED SERVER",
            "yes yes yes no   NONE   CLIENT SERVER    SERVER",
            "yes yes yes yes  NONE   CLIENT FEDERATED SERVER");

    private record Settings(
            boolean encrypt,
            boolean encryptVerifyIncoming,
            boolean encryptVerifyOutgoing,
            boolean certificate,
            boolean verifyIncoming,
            boolean verifyOutgoing,
            boolean allowTls,
            boolean verifyServerHostname,
            boolean isOtherHost) {
        boolean keyRequired() {
            return (encrypt || isOtherHost) && encryptVerifyIncoming;
        }

        Admission admission() throws IOException {
            Keyring keyring = Keyring.open(
                    new Keyring.Config(
                            encrypt ? KEY : "",
                            encryptVerifyIncoming,
                            true,
                            encryptVerifyOutgoing,
                            false,
                            false,
                            List.of()),
                    null);
            Path file = certificate ? Path.of("unused.pem") : null;
            return new TransportTls.Config(
                            TlsFile.of("ca_file", file),
                            file,
                            file,
                            verifyIncoming,
                            allowTls,
                            verifyOutgoing,
                            verifyServerHostname ? "server.dc1.consul" : "",
                            false,
                            List.of())
                    .admission(keyring)
                    .forPeer(InetAddress.ofLiteral(isOtherHost ? "203.0.113.1" : "127.0.0.2"), keyring);
        }
    }

    private static List<Settings> allSettings() {
        return IntStream.range(0, 1 << 9)
                .mapToObj(bits -> new Settings(
                        bit(bits, 0),
                        bit(bits, 1),
                        bit(bits, 2),
                        bit(bits, 3),
                        bit(bits, 4),
                        bit(bits, 5),
                        bit(bits, 6),
                        bit(bits, 7),
                        bit(bits, 8)))
                .toList();
    }

    private static boolean bit(int bits, int index) {
        return (bits >> index & 1) != 0;
    }

    private static List<Role> expectedRoles(Settings settings) {
        List<Boolean> values = List.of(
                settings.keyRequired(), settings.verifyIncoming, settings.allowTls, settings.verifyServerHostname);
        List<String[]> rows = RPC_TABLE.stream()
                .map(row -> row.split(" +"))
                .filter(row -> IntStream.range(0, 4).noneMatch(i -> row[i].equals(values.get(i) ? "no" : "yes")))
                .toList();
        assertThat(rows).as("rows for %s", settings).hasSize(1);
        return Arrays.stream(rows.getFirst()).skip(4).map(Role::valueOf).toList();
    }

    @Test
    void rpcPortGrantsTheRolesInTheTable() throws IOException {
        for (Settings settings : allSettings()) {
            Admission admission = settings.admission();
            assertThat(List.of(
                            admission.roleWithoutCertificate(Port.RPC, false),
                            admission.roleWithoutCertificate(Port.RPC, true),
                            admission.decide(Port.RPC, new Credentials(false, Tls.CLIENT_CERTIFICATE)),
                            admission.decide(Port.RPC, new Credentials(false, Tls.SERVER_CERTIFICATE))))
                    .as("%s", settings)
                    .isEqualTo(expectedRoles(settings));
        }
    }

    @Test
    void verifyIncomingRejectsEveryConnectionWithoutTls() throws IOException {
        for (Settings settings : allSettings()) {
            if (settings.verifyIncoming) {
                assertThat(settings.admission().decide(Port.RPC, new Credentials(true, Tls.NOT_USED)))
                        .as("%s", settings)
                        .isEqualTo(Role.NONE);
            }
        }
    }

    @Test
    void gossipPortDependsOnlyOnTheKey() throws IOException {
        for (Settings settings : allSettings()) {
            Admission admission = settings.admission();
            for (Tls tls : Tls.values()) {
                assertThat(admission.decide(Port.GOSSIP, new Credentials(true, tls)))
                        .isEqualTo(Role.CLIENT);
                assertThat(admission.decide(Port.GOSSIP, new Credentials(false, tls)))
                        .as("%s", settings)
                        .isEqualTo(settings.keyRequired() ? Role.NONE : Role.CLIENT);
            }
        }
    }
}
