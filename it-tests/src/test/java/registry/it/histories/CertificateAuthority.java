package registry.it.histories;

import static java.nio.charset.StandardCharsets.US_ASCII;

import java.io.IOException;
import java.io.InputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.GeneralSecurityException;
import java.security.KeyStore;
import java.security.cert.CertificateFactory;
import javax.net.ssl.SSLContext;
import javax.net.ssl.TrustManagerFactory;
import registry.common.os.DurableFiles;
import registry.testsupport.OpenSsl;

/** The CA of a {@link Site}. */
final class CertificateAuthority {
    final Path certificate;

    private final OpenSsl openSsl;
    private int issued;

    CertificateAuthority(Path directory) throws IOException {
        openSsl = new OpenSsl(Files.createDirectory(directory));
        certificate = openSsl.issue("ca", "ca", "/CN=CA", OpenSsl.CA);
    }

    /** Replaces a file with a new certificate and its new key, and returns the certificate's unique subject. */
    String issue(Path file, String dnsName) throws IOException {
        String name = "certificate-" + ++issued;
        String pem = Files.readString(openSsl.issue(name, "ca", "/CN=" + name, "subjectAltName=DNS:" + dnsName));
        String key = Files.readString(openSsl.directory().resolve(name + ".key"));
        DurableFiles.replace(file, (pem + key).getBytes(US_ASCII));
        return "CN=" + name;
    }

    /** Returns a new context that trusts this CA. */
    SSLContext clientContext() throws IOException {
        try (InputStream in = Files.newInputStream(certificate)) {
            KeyStore store = KeyStore.getInstance(KeyStore.getDefaultType());
            store.load(null, null);
            store.setCertificateEntry(
                    "ca", CertificateFactory.getInstance("X.509").generateCertificate(in));
            TrustManagerFactory trust = TrustManagerFactory.getInstance(TrustManagerFactory.getDefaultAlgorithm());
            trust.init(store);
            SSLContext context = SSLContext.getInstance("TLS");
            context.init(null, trust.getTrustManagers(), null);
            return context;
        } catch (GeneralSecurityException e) {
            throw new IllegalStateException("failed to trust " + certificate, e);
        }
    }
}
