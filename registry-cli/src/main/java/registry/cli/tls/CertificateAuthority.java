package registry.cli.tls;

import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.math.BigInteger;
import java.net.InetAddress;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.GeneralSecurityException;
import java.security.KeyStore;
import java.security.KeyStore.PasswordProtection;
import java.security.KeyStore.PrivateKeyEntry;
import java.security.SecureRandom;
import java.security.cert.X509Certificate;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HexFormat;
import java.util.List;
import java.util.Optional;
import java.util.UUID;
import org.jspecify.annotations.Nullable;
import registry.cli.terminal.CommandException;
import registry.common.os.ChildProcess;
import registry.common.tls.Der;
import registry.common.tls.NameConstraints;
import registry.common.tls.TlsFile;
import registry.common.tls.TlsFiles;

/**
 * A certificate authority (CA) that issues certificates with P-256 keys by running the JDK's keytool.
 *
 * @param keyEntry the CA's certificate and private key
 * @param directory the directory for keytool's temporary key store
 */
record CertificateAuthority(PrivateKeyEntry keyEntry, Path directory) {
    // The object identifiers of extensions, and the DER tags of their fields (RFC 5280, sections 4.2.1.6 and 4.2.1.10).
    private static final String SUBJECT_ALT_NAME_OID = "2.5.29.17";
    private static final int DNS_NAME = 0x82;
    private static final int IP_ADDRESS = 0x87;
    private static final int PERMITTED_SUBTREES = 0xa0;

    /**
     * Creates a self-signed CA.
     *
     * @param name the common name, or an empty string for a random one
     * @param domains the DNS domains for which the CA may sign, or an empty list for all
     */
    static CertificateAuthority create(Path directory, Duration validity, String name, List<String> domains)
            throws GeneralSecurityException, IOException, InterruptedException {
        String commonName = name.isEmpty() ? "Registry Agent CA " + new BigInteger(127, new SecureRandom()) : name;
        var extensions = new ArrayList<>(List.of("bc:critical=ca:true", "ku:critical=keyCertSign,cRLSign"));
        if (!domains.isEmpty()) {
            var permitted = new ByteArrayOutputStream();
            for (String domain : domains) {
                permitted.writeBytes(Der.element(Der.SEQUENCE, dnsName(domain)));
            }
            extensions.add(NameConstraints.OID + ":critical="
                    + HexFormat.of()
                            .formatHex(Der.element(
                                    Der.SEQUENCE, Der.element(PERMITTED_SUBTREES, permitted.toByteArray()))));
        }
        PrivateKeyEntry keyEntry = generate(
                directory,
                null,
                "CN=\"%s\", O=Registry, C=US".formatted(commonName.replaceAll("[\"\\\\]", "\\\\$0")),
                validity,
                extensions.toArray(String[]::new));
        return new CertificateAuthority(keyEntry, directory);
    }

    /**
     * Reads a CA from PEM files.
     *
     * @throws IOException if a file cannot be read or is invalid. The message is suitable for display to the user.
     */
    static CertificateAuthority read(Path certificate, Path key, Path directory)
            throws GeneralSecurityException, IOException {
        var keyEntry = TlsFiles.loadKeyPair(new TlsFile("-ca", certificate), new TlsFile("-key", key));
        return new CertificateAuthority(keyEntry, directory);
    }

    /**
     * Issues a certificate and its private key.
     *
     * @param names the DNS names of the certificate; the first is also the subject's common name
     * @param addresses the IP addresses of the certificate
     * @param uses the extended key usages, in keytool's syntax
     * @throws CommandException if the CA's name constraints exclude a name or an address
     */
    PrivateKeyEntry issue(List<String> names, List<String> addresses, String uses, Duration validity)
            throws GeneralSecurityException, IOException, InterruptedException {
        var alternatives = new ByteArrayOutputStream();
        for (String name : names) {
            alternatives.writeBytes(dnsName(name));
        }
        for (String address : addresses) {
            alternatives.writeBytes(
                    Der.element(IP_ADDRESS, InetAddress.getByName(address).getAddress()));
        }
        PrivateKeyEntry issued = generate(
                directory,
                keyEntry,
                "CN=\"%s\"".formatted(names.getFirst()),
                validity,
                "bc:critical=ca:false",
                "ku:critical=digitalSignature,keyEncipherment",
                "eku=" + uses,
                // Set subjectAltName by its OID to bypass keytool's validation. Datacenter names
                // may contain underscores, and keytool rejects underscores in DNS names.
                SUBJECT_ALT_NAME_OID + "="
                        + HexFormat.of().formatHex(Der.element(Der.SEQUENCE, alternatives.toByteArray())));
        Optional<String> violation = NameConstraints.findViolation(
                (X509Certificate) keyEntry.getCertificate(), (X509Certificate) issued.getCertificate());
        if (violation.isPresent()) {
            throw new CommandException(
                    "Peers would reject the certificate: " + violation.get() + ". Omit that name, or use another CA");
        }
        return issued;
    }

    private static byte[] dnsName(String name) throws IOException {
        if (!StandardCharsets.US_ASCII.newEncoder().canEncode(name)) {
            throw new IOException(
                    "invalid DNS name \"%s\": expected ASCII, such as the name's xn-- form".formatted(name));
        }
        return Der.element(DNS_NAME, name.getBytes(StandardCharsets.US_ASCII));
    }

    /** Generates a key pair and a certificate, which is self-signed if {@code signer} is null. */
    private static PrivateKeyEntry generate(
            Path directory, @Nullable PrivateKeyEntry signer, String subject, Duration validity, String... extensions)
            throws GeneralSecurityException, IOException, InterruptedException {
        String password = UUID.randomUUID().toString();
        var protection = new PasswordProtection(password.toCharArray());
        KeyStore store = KeyStore.getInstance("PKCS12");
        store.load(null, null);
        // Files.createTempDirectory() makes the directory accessible only to its owner, which
        // protects the private keys in the key store.
        Path tempDirectory = Files.createTempDirectory(directory.toAbsolutePath(), ".keytool");
        Path file = tempDirectory.resolve("store");
        try {
            String keytool = System.getProperty("java.home") + "/bin/keytool";
            var command = new ArrayList<>(List.of(keytool, "-J-XX:TieredStopAtLevel=1"));
            command.addAll(List.of("-genkeypair", "-alias", "made", "-dname", subject));
            command.addAll(List.of("-keyalg", "EC", "-groupname", "secp256r1"));
            command.addAll(List.of("-startdate", "-1H"));
            command.addAll(List.of("-validity", String.valueOf(validity.toDays())));
            command.addAll(List.of("-keystore", file.toString(), "-storepass:env", "PASSWORD"));
            for (String extension : extensions) {
                command.addAll(List.of("-ext", extension));
            }
            if (signer != null) {
                command.addAll(List.of("-signer", "signer"));
                store.setEntry("signer", signer, protection);
                try (OutputStream out = Files.newOutputStream(file)) {
                    store.store(out, protection.getPassword());
                }
            }
            var builder = new ProcessBuilder(command).redirectErrorStream(true);
            builder.environment().put("PASSWORD", password);
            Process process = ChildProcess.start(builder);
            byte[] output = process.getInputStream().readAllBytes();
            if (process.waitFor() != 0) {
                throw new IOException(new String(output, StandardCharsets.UTF_8).strip());
            }
            try (InputStream in = Files.newInputStream(file)) {
                store.load(in, protection.getPassword());
            }
            return (PrivateKeyEntry) store.getEntry("made", protection);
        } finally {
            Files.deleteIfExists(file);
            Files.delete(tempDirectory);
        }
    }
}
