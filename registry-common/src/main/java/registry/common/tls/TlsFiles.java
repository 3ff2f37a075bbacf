package registry.common.tls;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.GeneralSecurityException;
import java.security.KeyStore;
import java.security.KeyStore.PasswordProtection;
import java.security.KeyStore.PrivateKeyEntry;
import java.security.PrivateKey;
import java.security.Signature;
import java.security.cert.Certificate;
import java.security.cert.X509Certificate;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Optional;
import java.util.stream.Stream;
import javax.net.ssl.KeyManager;
import javax.net.ssl.KeyManagerFactory;
import javax.net.ssl.SSLContext;
import javax.net.ssl.TrustManager;
import javax.net.ssl.TrustManagerFactory;
import javax.net.ssl.X509ExtendedTrustManager;
import javax.security.auth.x500.X500Principal;
import org.jspecify.annotations.Nullable;

/**
 * The files of one end of TLS connections.
 *
 * @param ca certificates of the authorities that peers are trusted by
 * @param certificate the own certificate with its chain; {@code key} is its private key
 */
public record TlsFiles(@Nullable TlsFile ca, @Nullable TlsFile certificate, @Nullable TlsFile key) {
    public static final TlsFiles NONE = new TlsFiles(null, null, null);

    /** Where Debian, Red Hat and SUSE keep the authorities that the system trusts. */
    private static final List<String> SYSTEM =
            List.of(
                    "/etc/ssl/certs/ca-certificates.crt",
                    "/etc/pki/tls/certs/ca-bundle.crt",
                    "/etc/ssl/ca-bundle.pem");

    /** No password: the key store is kept in memory only. */
    private static final char[] NO_PASSWORD = {};

    public enum Trust {
        /** Those with a certificate of {@code ca}; without {@code ca} nobody. */
        CA,
        /** Those with a certificate of {@code ca}; without {@code ca} the Java runtime's list. */
        CA_OR_RUNTIME,
        /** All: no certificate is verified. */
        ANY
    }

    /**
     * What was read from the files.
     *
     * @param certificate the own one, without its chain
     * @param authority the one of {@code ca} that has signed the own chain, or any without such a
     *     chain; of several the one that is valid longest
     */
    public record Loaded(
            SSLContext context,
            @Nullable TlsFile file,
            @Nullable X509Certificate certificate,
            @Nullable X509Certificate authority) {
        /**
         * What takes the place of this after a reload. A certificate whose time has not come is
         * taken, since this machine's clock may be late.
         *
         * @throws IOException when a file can't be used, or the new certificate has expired
         */
        public Loaded renewed(TlsFiles files, Trust trust) throws IOException {
            Loaded next = files.load(trust);
            Instant now = Instant.now();
            if (next.hasExpired(now) && !hasExpired(now)) {
                throw new IOException(next.fault(now).orElseThrow());
            }
            return next;
        }

        private boolean hasExpired(Instant now) {
            return certificate != null && now.isAfter(certificate.getNotAfter().toInstant());
        }

        /** Why peers will refuse the own certificate at that time; empty when they won't. */
        public Optional<String> fault(Instant now) {
            if (certificate == null) {
                return Optional.empty();
            }
            Instant begin = certificate.getNotBefore().toInstant();
            if (hasExpired(now)) {
                Instant end = certificate.getNotAfter().toInstant();
                return Optional.of(file + ": the certificate expired at " + end);
            }
            return now.isBefore(begin)
                    ? Optional.of(file + ": the certificate is not valid before " + begin)
                    : Optional.empty();
        }
    }

    /**
     * The same, without {@code ca} with the authorities that the system trusts: those that Go's
     * programs find.
     */
    TlsFiles orSystem() {
        return ca != null
                ? this
                : Stream.concat(
                                Stream.of("SSL_CERT_FILE", "SSL_CERT_DIR")
                                        .map(System::getenv)
                                        .filter(path -> path != null && !path.isEmpty()),
                                SYSTEM.stream())
                        .map(Path::of)
                        .filter(Files::isReadable)
                        .findFirst()
                        .map(path ->
                                new TlsFiles(
                                        new TlsFile("authorities of the system", path),
                                        certificate,
                                        key))
                        .orElse(this);
    }

    /**
     * @throws IOException when a file can't be used; the message names option and file
     */
    public Loaded load(Trust trust) throws IOException {
        try {
            SSLContext context = SSLContext.getInstance("TLS");
            List<X509Certificate> authorities = authorities();
            Certificate[] chain = {};
            KeyManager[] keys = null;
            if (certificate != null && key != null) {
                KeyStore store = emptyStore();
                store.setEntry("own", own(certificate, key), new PasswordProtection(NO_PASSWORD));
                chain = store.getCertificateChain("own");
                var managers =
                        KeyManagerFactory.getInstance(KeyManagerFactory.getDefaultAlgorithm());
                managers.init(store, NO_PASSWORD);
                keys = managers.getKeyManagers();
            }
            context.init(keys, trustManagers(trust, authorities), null);
            X500Principal signer =
                    chain.length == 0
                            ? null
                            : ((X509Certificate) chain[chain.length - 1]).getIssuerX500Principal();
            return new Loaded(
                    context,
                    certificate,
                    chain.length == 0 ? null : (X509Certificate) chain[0],
                    authorities.stream()
                            .filter(each ->
                                    signer == null || each.getSubjectX500Principal().equals(signer))
                            .max(Comparator.comparing(X509Certificate::getNotAfter))
                            .orElse(null));
        } catch (GeneralSecurityException e) {
            throw new IOException("TLS is not available: " + e.getMessage(), e);
        }
    }

    /**
     * A certificate with its chain and its key.
     *
     * @throws IOException when a file can't be used, or the key is another certificate's
     */
    public static PrivateKeyEntry own(TlsFile certificate, TlsFile key)
            throws IOException, GeneralSecurityException {
        List<X509Certificate> chain = Pem.certificates(certificate.option(), certificate.path());
        PrivateKey privateKey = Pem.key(key.option(), key.path());
        if (!belongTogether(privateKey, chain.getFirst())) {
            throw new IOException(key + ": is not the key of the certificate in " + certificate);
        }
        return new PrivateKeyEntry(privateKey, chain.toArray(X509Certificate[]::new));
    }

    private static KeyStore emptyStore() throws IOException, GeneralSecurityException {
        KeyStore store = KeyStore.getInstance("PKCS12");
        store.load(null, null);
        return store;
    }

    private static boolean belongTogether(PrivateKey key, X509Certificate certificate)
            throws GeneralSecurityException {
        if (!key.getAlgorithm().equals(certificate.getPublicKey().getAlgorithm())) {
            return false;
        }
        Signature signature =
                Signature.getInstance(
                        switch (key.getAlgorithm()) {
                            case "RSA" -> "SHA256withRSA";
                            case "EC" -> "SHA256withECDSA";
                            default -> key.getAlgorithm();
                        });
        signature.initSign(key);
        byte[] signed = signature.sign();
        signature.initVerify(certificate.getPublicKey());
        return signature.verify(signed);
    }

    private TrustManager[] trustManagers(Trust trust, List<X509Certificate> authorities)
            throws IOException, GeneralSecurityException {
        if (trust == Trust.ANY) {
            return new TrustManager[] {new TrustAllManager()};
        }
        KeyStore store = emptyStore();
        for (X509Certificate authority : authorities) {
            store.setCertificateEntry("ca" + store.size(), authority);
        }
        var managers = TrustManagerFactory.getInstance(TrustManagerFactory.getDefaultAlgorithm());
        if (trust == Trust.CA) {
            managers.init(store);
            return managers.getTrustManagers();
        }
        // A null store selects the Java runtime's certificate authorities.
        managers.init(ca == null ? null : store);
        var standard = (X509ExtendedTrustManager) managers.getTrustManagers()[0];
        return new TrustManager[] {new UnderscoreTrustManager(standard)};
    }

    private List<X509Certificate> authorities() throws IOException {
        var all = new ArrayList<X509Certificate>();
        if (ca != null) {
            for (Path file : filesOf(ca)) {
                all.addAll(Pem.certificates(ca.option(), file));
            }
        }
        return all;
    }

    private static List<Path> filesOf(TlsFile ca) throws IOException {
        if (!Files.isDirectory(ca.path())) {
            return List.of(ca.path());
        }
        try (Stream<Path> entries = Files.list(ca.path())) {
            List<Path> files = entries.filter(Files::isRegularFile).sorted().toList();
            if (files.isEmpty()) {
                throw new IOException(ca + ": no file in this directory");
            }
            return files;
        }
    }
}
