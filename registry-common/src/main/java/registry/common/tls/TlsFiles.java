package registry.common.tls;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.Path;
import java.security.GeneralSecurityException;
import java.security.InvalidKeyException;
import java.security.KeyStore;
import java.security.KeyStore.PrivateKeyEntry;
import java.security.PrivateKey;
import java.security.Signature;
import java.security.SignatureException;
import java.security.cert.Certificate;
import java.security.cert.PKIXBuilderParameters;
import java.security.cert.X509Certificate;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Collection;
import java.util.Comparator;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.stream.Stream;
import javax.net.ssl.CertPathTrustManagerParameters;
import javax.net.ssl.KeyManager;
import javax.net.ssl.KeyManagerFactory;
import javax.net.ssl.SSLContext;
import javax.net.ssl.TrustManager;
import javax.net.ssl.TrustManagerFactory;
import javax.net.ssl.X509ExtendedTrustManager;
import javax.net.ssl.X509TrustManager;
import javax.security.auth.x500.X500Principal;
import org.jspecify.annotations.Nullable;
import registry.common.os.DurableFiles;

/**
 * The TLS files of a client or a server.
 *
 * @param ca the certificates of the trusted CAs
 * @param certificate the local certificate with its chain
 * @param key the private key of the certificate
 */
public record TlsFiles(
        @Nullable TlsFile ca,
        @Nullable TlsFile certificate,
        @Nullable TlsFile key) {
    public static final TlsFiles NONE = new TlsFiles(null, null, null);

    /** An empty key store password. No password is needed because the key store exists only in memory. */
    private static final char[] NO_PASSWORD = {};

    public enum Trust {
        /** Trusts the CAs in {@code ca}. If no CA file is configured, no peer is trusted. */
        CA,
        /** Trusts the CAs in {@code ca}, or the {@link SystemCas} if no CA file is configured. */
        CA_OR_SYSTEM,
        /** Trusts every peer without verification. */
        ANY
    }

    /**
     * The result of loading the TLS files.
     *
     * @param certificate the local certificate, without its chain
     * @param authority the trusted CA that issued the local certificate chain, or null if no trusted CA did. If there
     *     are several such CAs, this is the one that expires last. If there is no local certificate, this is the
     *     trusted CA that expires last.
     * @param trusted all certificates that the context trusts
     */
    public record Loaded(
            SSLContext context,
            @Nullable TlsFile file,
            @Nullable X509Certificate certificate,
            @Nullable X509Certificate authority,
            List<X509Certificate> trusted) {
        /**
         * Reloads the files. A certificate that is not yet valid is accepted, because this host's clock may be behind.
         *
         * @throws IOException if a file is invalid, or if an expired certificate would replace an unexpired one
         */
        public Loaded reload(TlsFiles files, Trust trust) throws IOException {
            Loaded next = files.load(trust);
            Instant now = Instant.now();
            if (next.hasExpired(now) && !hasExpired(now)) {
                throw new IOException(next.validityError(now).orElseThrow());
            }
            return next;
        }

        private boolean hasExpired(Instant now) {
            return certificate != null && now.isAfter(certificate.getNotAfter().toInstant());
        }

        /**
         * Returns an error message if the local certificate has expired or is not yet valid at the given time. The
         * result is empty otherwise, and also if there is no local certificate.
         */
        public Optional<String> validityError(Instant now) {
            if (certificate == null) {
                return Optional.empty();
            }
            Instant notBefore = certificate.getNotBefore().toInstant();
            if (hasExpired(now)) {
                Instant notAfter = certificate.getNotAfter().toInstant();
                return Optional.of(file + ": the certificate expired at " + notAfter);
            }
            return now.isBefore(notBefore)
                    ? Optional.of(file + ": the certificate is not valid before " + notBefore)
                    : Optional.empty();
        }
    }

    /**
     * Returns the path of every file that {@link #load} reads.
     *
     * @throws IOException if {@code ca} is a directory that is empty or cannot be listed
     */
    public List<Path> paths() throws IOException {
        var paths = new ArrayList<Path>();
        if (ca != null) {
            paths.addAll(filesOf(ca));
        }
        if (certificate != null && key != null) {
            paths.addAll(List.of(certificate.path(), key.path()));
        }
        return paths;
    }

    /**
     * Loads the files.
     *
     * @throws IOException if a file is invalid. The message names the setting and the file.
     */
    public Loaded load(Trust trust) throws IOException {
        try {
            SSLContext context = SSLContext.getInstance("TLS");
            // As in Go, clients resume sessions with tickets. A cached session would outlive its
            // connection, at a size that the client chooses. Zero would mean no limit.
            context.getServerSessionContext().setSessionCacheSize(1);
            List<X509Certificate> authorities = authorities();
            Certificate[] chain = {};
            KeyManager[] keys = null;
            if (certificate != null && key != null) {
                KeyStore store = emptyStore();
                PrivateKeyEntry pair = loadKeyPair(certificate, key);
                chain = pair.getCertificateChain();
                store.setKeyEntry("own", pair.getPrivateKey(), NO_PASSWORD, chain);
                var managers = KeyManagerFactory.getInstance(KeyManagerFactory.getDefaultAlgorithm());
                managers.init(store, NO_PASSWORD);
                keys = managers.getKeyManagers();
            }
            TrustManager[] trustManagers = trustManagers(trust, authorities);
            context.init(keys, trustManagers, null);
            List<X500Principal> issuers = Stream.of(chain)
                    .map(each -> ((X509Certificate) each).getIssuerX500Principal())
                    .toList();
            return new Loaded(
                    context,
                    certificate,
                    chain.length == 0 ? null : (X509Certificate) chain[0],
                    authorities.stream()
                            .filter(each -> issuers.isEmpty() || issuers.contains(each.getSubjectX500Principal()))
                            .max(Comparator.comparing(X509Certificate::getNotAfter))
                            .orElse(null),
                    List.of(((X509TrustManager) trustManagers[0]).getAcceptedIssuers()));
        } catch (GeneralSecurityException e) {
            List<TlsFile> files =
                    Stream.of(ca, certificate, key).filter(Objects::nonNull).toList();
            throw new IOException("failed to load TLS files %s: %s".formatted(files, e.getMessage()), e);
        }
    }

    /**
     * Returns an error message if the name constraints of a CA exclude the local certificate or its issuers.
     *
     * @throws IOException if a file is invalid
     */
    public Optional<String> findConstraintViolation() throws IOException {
        if (certificate == null || key == null) {
            return Optional.empty();
        }
        try {
            List<X509Certificate> chain = Stream.of(
                            loadKeyPair(certificate, key).getCertificateChain())
                    .map(X509Certificate.class::cast)
                    .toList();
            return NameConstraints.findViolationInChain(chain, authorities())
                    .map(violation -> certificate + ": " + violation);
        } catch (GeneralSecurityException e) {
            throw new IOException(certificate + ": " + e.getMessage(), e);
        }
    }

    /**
     * Loads a certificate chain and its private key. The certificates in the file may be in any order. The chain starts
     * with the first one that matches the key.
     *
     * @throws IOException if a file is invalid or the key matches no certificate
     */
    public static PrivateKeyEntry loadKeyPair(TlsFile certificate, TlsFile key)
            throws IOException, GeneralSecurityException {
        List<X509Certificate> all = Pem.certificates(certificate.option(), certificate.path());
        PrivateKey privateKey = Pem.key(key.option(), key.path());
        for (X509Certificate candidate : all) {
            if (keyMatches(privateKey, candidate)) {
                return new PrivateKeyEntry(privateKey, chainOf(candidate, all));
            }
        }
        throw new IOException(key + ": the key does not match the certificate in " + certificate);
    }

    /**
     * Returns the leaf, followed by each of its direct and indirect issuers once. All versions of a cross-signed issuer
     * are kept, because only the peer knows which one it trusts.
     */
    private static X509Certificate[] chainOf(X509Certificate leaf, List<X509Certificate> all) {
        var chain = new ArrayList<>(List.of(leaf));
        for (int i = 0; i < chain.size(); i++) {
            X500Principal issuer = chain.get(i).getIssuerX500Principal();
            for (X509Certificate each : all) {
                if (each.getSubjectX500Principal().equals(issuer) && !chain.contains(each)) {
                    chain.add(each);
                }
            }
        }
        return chain.toArray(X509Certificate[]::new);
    }

    private static KeyStore emptyStore() throws IOException, GeneralSecurityException {
        // A PKCS #12 store rejects a chain that branches, and its key derivation slows the startup.
        KeyStore store = KeyStore.getInstance("JKS");
        store.load(null, null);
        return store;
    }

    private static boolean keyMatches(PrivateKey key, X509Certificate certificate) throws GeneralSecurityException {
        if (!key.getAlgorithm().equals(certificate.getPublicKey().getAlgorithm())) {
            return false;
        }
        Signature signature = Signature.getInstance(
                switch (key.getAlgorithm()) {
                    case "RSA" -> "SHA256withRSA";
                    case "EC" -> "SHA256withECDSA";
                    default -> key.getAlgorithm();
                });
        signature.initSign(key);
        byte[] signed = signature.sign();
        try {
            signature.initVerify(certificate.getPublicKey());
            return signature.verify(signed);
        } catch (SignatureException | InvalidKeyException e) {
            return false; // The keys differ in size or curve.
        }
    }

    private TrustManager[] trustManagers(Trust trust, List<X509Certificate> authorities)
            throws IOException, GeneralSecurityException {
        if (trust == Trust.ANY) {
            return new TrustManager[] {new TrustAllManager()};
        }
        var managers = TrustManagerFactory.getInstance(TrustManagerFactory.getDefaultAlgorithm());
        if (authorities.stream().anyMatch(NameConstraints::isConstrained)) {
            var parameters = new PKIXBuilderParameters(storeOf(authorities), null);
            parameters.setRevocationEnabled(false);
            parameters.addCertPathChecker(new NameConstraints(authorities, trust == Trust.CA_OR_SYSTEM));
            managers.init(new CertPathTrustManagerParameters(parameters));
        } else {
            managers.init(trust == Trust.CA || ca != null ? storeOf(authorities) : systemStore());
        }
        var standard = (X509ExtendedTrustManager) managers.getTrustManagers()[0];
        if (trust == Trust.CA) {
            return new TrustManager[] {standard};
        }
        boolean hasCas = standard.getAcceptedIssuers().length > 0;
        return new TrustManager[] {hasCas ? new UnderscoreTrustManager(standard) : new TrustNoneManager()};
    }

    /** Returns null, which selects the Java runtime's CAs, if the system has none. */
    private static @Nullable KeyStore systemStore() throws IOException, GeneralSecurityException {
        SystemCas system = SystemCas.of(System.getenv());
        Set<X509Certificate> authorities = system.read();
        return authorities.isEmpty() && !system.isOverridden() ? null : storeOf(authorities);
    }

    private static KeyStore storeOf(Collection<X509Certificate> authorities)
            throws IOException, GeneralSecurityException {
        KeyStore store = emptyStore();
        for (X509Certificate authority : authorities) {
            store.setCertificateEntry("ca" + store.size(), authority);
        }
        return store;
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
        List<Path> files = filesUnder(ca, ca.path());
        if (files.isEmpty()) {
            throw new IOException(ca + ": the directory contains no certificates; add at least one CA certificate");
        }
        return files;
    }

    /**
     * Lists a CA directory recursively. As in Consul, links to directories are not followed. In a subdirectory, files
     * without a PEM certificate are skipped, because {@code /etc/ssl/certs} contains {@code java/cacerts}.
     */
    private static List<Path> filesUnder(TlsFile ca, Path directory) throws IOException {
        List<Path> entries;
        try (Stream<Path> listing = Files.list(directory)) {
            entries = listing.sorted().toList();
        } catch (IOException e) {
            throw new IOException(
                    "%s: failed to read %s: %s".formatted(ca.option(), directory, DurableFiles.reason(e)), e);
        }
        var files = new ArrayList<Path>();
        for (Path entry : entries) {
            if (Files.isDirectory(entry, LinkOption.NOFOLLOW_LINKS)) {
                files.addAll(filesUnder(ca, entry));
            } else if (Files.isRegularFile(entry)
                    && (directory.equals(ca.path()) || Pem.hasCertificate(ca.option(), entry))) {
                files.add(entry);
            }
        }
        return files;
    }
}
