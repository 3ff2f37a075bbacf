package registry.haproxy;

import static java.nio.charset.StandardCharsets.US_ASCII;
import static org.assertj.core.api.Assertions.assertThat;

import java.io.InputStream;
import java.lang.ProcessBuilder.Redirect;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.KeyStore;
import java.util.Base64;
import javax.net.ssl.KeyManagerFactory;
import javax.net.ssl.SSLContext;
import javax.net.ssl.TrustManagerFactory;

/** A self-signed certificate for {@code localhost}, generated with the JDK's keytool. */
public final class TestCertificate {
    private TestCertificate() {}

    /**
     * Generates a certificate and writes it to two PEM files.
     *
     * @param bundleFile the file for the certificate and its private key
     * @param certificateFile the file for the certificate only
     */
    public static void write(Path bundleFile, Path certificateFile) throws Exception {
        write(bundleFile, certificateFile, 30);
    }

    static void write(Path bundleFile, Path certificateFile, int validityDays) throws Exception {
        Path store = bundleFile.resolveSibling("store.p12");
        String command = System.getProperty("java.home")
                + "/bin/keytool -J-XX:TieredStopAtLevel=1"
                + " -genkeypair -alias a -keyalg EC -storetype PKCS12 -storepass secret"
                + " -dname CN=localhost -ext san=dns:localhost -validity "
                + validityDays
                + " -keystore "
                + store;
        Process keytool = new ProcessBuilder(command.split(" "))
                .redirectErrorStream(true)
                .redirectOutput(Redirect.DISCARD)
                .start();
        assertThat(keytool.waitFor()).isZero();
        char[] password = "secret".toCharArray();
        KeyStore keys = KeyStore.getInstance("PKCS12");
        try (InputStream in = Files.newInputStream(store)) {
            keys.load(in, password);
        }
        String certificate = pem("CERTIFICATE", keys.getCertificate("a").getEncoded());
        Files.writeString(certificateFile, certificate);
        Files.writeString(
                bundleFile,
                certificate + pem("PRIVATE KEY", keys.getKey("a", password).getEncoded()));
    }

    /** Returns a context that presents and trusts the certificate that {@link #write} created. */
    static SSLContext context(Path bundleFile) throws Exception {
        char[] password = "secret".toCharArray();
        KeyStore keys =
                KeyStore.getInstance(bundleFile.resolveSibling("store.p12").toFile(), password);
        // A PKIX key manager decrypts the key for every handshake, which on a busy host exceeds HAProxy's timeouts.
        var keyManagers = KeyManagerFactory.getInstance("SunX509");
        keyManagers.init(keys, password);
        var trustManagers = TrustManagerFactory.getInstance("PKIX");
        trustManagers.init(keys);
        SSLContext context = SSLContext.getInstance("TLS");
        context.init(keyManagers.getKeyManagers(), trustManagers.getTrustManagers(), null);
        return context;
    }

    private static String pem(String type, byte[] content) {
        String text = Base64.getMimeEncoder(64, "\n".getBytes(US_ASCII)).encodeToString(content);
        return "-----BEGIN " + type + "-----\n" + text + "\n-----END " + type + "-----\n";
    }
}
