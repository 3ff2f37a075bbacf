package registry.common.tls;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.KeyPairGenerator;
import java.util.Arrays;
import java.util.Base64;
import java.util.Map;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

class PemTest {
    /** A key in the format that {@code openssl ecparam -genkey} writes. */
    static final String KEY = """
            -----BEGIN EC PARAMETERS-----
            BggqhkjOPQMBBw==
            -----END EC PARAMETERS-----
            -----BEGIN EC PRIVATE KEY-----
            MHcCAQEEIO+DsWTCeAFxVvU2QYcBAn7H18/nqWR5Dr3ExwNyTq2boAoGCCqGSM49
            AwEHoUQDQgAE95u94kZD6wm3QpdMrceyCvVH8BpNNylFR/6f/KLJkg18sg36asCs
            lnLwaMs2fhK0kRJ+Jf4/hcu7AIt0/XCbdw==
            -----END EC PRIVATE KEY-----
            """;

    static final String CERTIFICATE = """
            -----BEGIN CERTIFICATE-----
            MIIBcDCCARWgAwIBAgIUIX3AY3L16HCeMyYnihxHosT6gBgwCgYIKoZIzj0EAwIw
            DDEKMAgGA1UEAwwBeDAgFw0yNjEyMjMxNTAzMjNaGA8yMTI2MTEyOTE1MDMyM1ow
            DDEKMAgGA1UEAwwBeDBZMBMGByqGSM49AgEGCCqGSM49AwEHA0IABPebveJGQ+sJ
            t0KXTK3Hsgr1R/AaTTcpRUf+n/yiyZINfLIN+mrArJZy8GjLNn4StJESfiX+P4XL
            uwCLdP1wm3ejUzBRMB0GA1UdDgQWBBTPCMatI8MArQ8W3RjkOzr5zKLwEjAfBgNV
            HSMEGDAWgBTPCMatI8MArQ8W3RjkOzr5zKLwEjAPBgNVHRMBAf8EBTADAQH/MAoG
            CCqGSM49BAMCA0kAMEYCIQDJiOQoA1oLhjrQPZ+65TMMndGjKSBfUHk8W7trOa0s
            uQIhANZ/MjH90j1N+jlTW/Ujq3ZoGzSshM4vvrBJbQSX01Yj
            -----END CERTIFICATE-----
            """;

    private static final String ENCRYPTED_KEY = """
            -----BEGIN EC PRIVATE KEY-----
            Proc-Type: 4,ENCRYPTED
            DEK-Info: AES-128-CBC,0AC8044D203ECE9E6DDDCC53A49318FC

            3djYdBT/OkCJQHEN8S6dulBYljTYLbq7uwOgLHLncdi+wBehbfu9Jax64tuvfR5x
            c7F72vt1b00sj9hBQUTElFkv1EOKbvrE6x4a8FYS+2KQf9VoWMtqsoiZpd8aIEwf
            SSsrIhlvDU/1UhlzQBi8sKI2staGDbVnNutY77YFJeU=
            -----END EC PRIVATE KEY-----
            """;

    @TempDir
    private Path dir;

    private Path file(String content) throws IOException {
        return Files.writeString(dir.resolve("x.pem"), content);
    }

    @Test
    void ignoresUnrelatedContent() throws IOException {
        String preamble = "Certificate:\n    Data: what openssl -text prints - and more\n";
        for (String content : new String[] {
            preamble + CERTIFICATE + CERTIFICATE + KEY,
            (KEY + preamble + CERTIFICATE + CERTIFICATE).replace("\n", "\r\n")
        }) {
            Path file = file(content);
            assertThat(Pem.certificates("cert_file", file)).hasSize(2);
            assertThat(Pem.key("key_file", file).getAlgorithm()).isEqualTo("EC");
        }
    }

    private Path keyFile(String label, byte[] der) throws IOException {
        return file("-----BEGIN %1$s-----\n%2$s\n-----END %1$s-----\n"
                .formatted(label, Base64.getMimeEncoder().encodeToString(der)));
    }

    private static byte[] sec1(int keyBytes) {
        var key = new byte[keyBytes];
        key[keyBytes - 1] = 1;
        return Der.element(Der.SEQUENCE, Der.element(Der.INTEGER, new byte[] {1}), Der.element(Der.OCTET_STRING, key));
    }

    @Test
    void namesCorrectLabelOfMislabeledKey() throws Exception {
        byte[] pkcs8 = KeyPairGenerator.getInstance("RSA")
                .generateKeyPair()
                .getPrivate()
                .getEncoded();
        // A PKCS#8 key ends with the PKCS#1 key, after its version, its algorithm and two element headers.
        byte[] pkcs1 = Arrays.copyOfRange(pkcs8, 26, pkcs8.length);
        var keys = Map.of("PRIVATE KEY", pkcs8, "RSA PRIVATE KEY", pkcs1, "EC PRIVATE KEY", sec1(32));
        for (String correct : keys.keySet()) {
            assertThat(Pem.key("key_file", keyFile(correct, keys.get(correct)))).isNotNull();
            for (String label : keys.keySet()) {
                if (!label.equals(correct)) {
                    assertThatThrownBy(() -> Pem.key("key_file", keyFile(label, keys.get(correct))))
                            .hasMessageContaining("the label \"%s\" does not match", label)
                            .hasMessageContaining("change it to \"%s\"", correct);
                }
            }
        }
    }

    @ParameterizedTest
    @ValueSource(ints = {31, 33, 47, 65})
    void explainsEcKeyOfWrongLength(int keyBytes) {
        assertThatThrownBy(() -> Pem.key("key_file", keyFile("EC PRIVATE KEY", sec1(keyBytes))))
                .hasMessageContainingAll("key_file: ", "the EC key has " + keyBytes + " bytes", "openssl ec");
    }

    @Test
    void rejectsMissingCertificateAndEncryptedKey() throws IOException {
        Path key = file(KEY);
        assertThatThrownBy(() -> Pem.certificates("cert_file", key))
                .hasMessage("cert_file: " + key + ": no PEM-encoded certificate found");
        Path encrypted = file(ENCRYPTED_KEY);
        assertThatThrownBy(() -> Pem.key("key_file", encrypted))
                .hasMessageContaining("password-protected keys are not supported");
    }
}
