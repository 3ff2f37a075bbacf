package registry.common.tls;

import java.io.ByteArrayInputStream;
import java.io.IOException;
import java.math.BigInteger;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.AlgorithmParameters;
import java.security.GeneralSecurityException;
import java.security.KeyFactory;
import java.security.PrivateKey;
import java.security.cert.CertificateException;
import java.security.cert.CertificateFactory;
import java.security.cert.X509Certificate;
import java.security.spec.ECGenParameterSpec;
import java.security.spec.ECParameterSpec;
import java.security.spec.ECPrivateKeySpec;
import java.security.spec.InvalidParameterSpecException;
import java.security.spec.PKCS8EncodedKeySpec;
import java.util.ArrayList;
import java.util.Base64;
import java.util.HexFormat;
import java.util.List;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import registry.common.os.DurableFiles;

/**
 * Reads certificates and private keys from PEM files. Other content, such as comments and curve parameters, is ignored.
 * A key may be in PKCS#8, PKCS#1 (RSA) or SEC 1 (EC) format.
 */
final class Pem {
    private static final Pattern KEY = Pattern.compile(
            "-----BEGIN (?<type>|EC |RSA |ENCRYPTED )PRIVATE KEY-----(?s:(?<body>.+?))-----END \\1PRIVATE KEY-----");

    private static final Pattern CERTIFICATE =
            Pattern.compile("-----BEGIN (|X509 )CERTIFICATE-----([^-]+)-----END \\1CERTIFICATE-----");

    /** The start of a PKCS#8 key: version 0 and the algorithm identifier rsaEncryption. */
    private static final byte[] RSA_PKCS8_PREFIX = HexFormat.of().parseHex("020100300d06092a864886f70d0101010500");

    private static final int VERSION_ELEMENT_BYTES = 3;

    /** A defect of a key that the user can correct. The message contains no key material. */
    private static final class MalformedKeyException extends GeneralSecurityException {
        MalformedKeyException(String message) {
            super(message);
        }
    }

    private Pem() {}

    /**
     * Returns all certificates in a file.
     *
     * @param name the setting that names the file, for error messages
     * @throws IOException if the file is unreadable, has no certificate or has an invalid one
     */
    static List<X509Certificate> certificates(String name, Path file) throws IOException {
        Matcher pem = CERTIFICATE.matcher(text(name, file));
        List<X509Certificate> found = new ArrayList<>();
        try {
            while (pem.find()) {
                found.add(parseCertificate(pem.group(2)));
            }
        } catch (CertificateException | IllegalArgumentException e) {
            throw new IOException(
                    "%s: %s: failed to parse certificate %d: %s"
                            .formatted(name, file, found.size() + 1, e.getMessage()),
                    e);
        }
        if (found.isEmpty()) {
            throw new IOException(name + ": " + file + ": no PEM-encoded certificate found");
        }
        return List.copyOf(found);
    }

    /** Returns the certificates in a file that can be parsed, which may be none. */
    static List<X509Certificate> validCertificates(String name, Path file) throws IOException {
        List<X509Certificate> found = new ArrayList<>();
        for (Matcher pem = CERTIFICATE.matcher(text(name, file)); pem.find(); ) {
            try {
                found.add(parseCertificate(pem.group(2)));
            } catch (CertificateException | IllegalArgumentException e) {
                // The other certificates are still usable.
            }
        }
        return found;
    }

    private static X509Certificate parseCertificate(String base64) throws CertificateException {
        var der = new ByteArrayInputStream(Base64.getMimeDecoder().decode(base64));
        return (X509Certificate) CertificateFactory.getInstance("X.509").generateCertificate(der);
    }

    static boolean hasCertificate(String name, Path file) throws IOException {
        return CERTIFICATE.matcher(text(name, file)).find();
    }

    /**
     * Returns the first private key in a file.
     *
     * @throws IOException if there is no valid, unencrypted key. The message contains no key material.
     */
    static PrivateKey key(String name, Path file) throws IOException {
        Matcher pem = KEY.matcher(text(name, file));
        if (!pem.find()) {
            throw new IOException(name + ": " + file + ": no PEM-encoded private key found");
        }
        String body = pem.group("body");
        String type = pem.group("type");
        // The PKCS#1 and SEC 1 formats mark an encrypted key with a Proc-Type header.
        if (type.equals("ENCRYPTED ") || body.contains("4,ENCRYPTED")) {
            throw new IOException(name + ": " + file + ": password-protected keys are not supported");
        }
        try {
            byte[] der = Base64.getMimeDecoder().decode(body);
            requireMatchingLabel(type, der);
            return switch (type) {
                case "RSA " ->
                    decode("RSA", Der.element(Der.SEQUENCE, RSA_PKCS8_PREFIX, Der.element(Der.OCTET_STRING, der)));
                case "EC " -> ec(der);
                default -> pkcs8(der);
            };
        } catch (MalformedKeyException e) {
            throw new IOException(name + ": " + file + ": " + e.getMessage(), e);
        } catch (GeneralSecurityException | IllegalArgumentException | IndexOutOfBoundsException e) {
            throw new IOException(name + ": " + file + ": not a valid EC, RSA or Ed25519 private key", e);
        }
    }

    /** Returns the offset of a key's second field. All three formats are a sequence that starts with a version. */
    private static int afterVersion(byte[] der) {
        return Der.contentOffset(der) + VERSION_ELEMENT_BYTES;
    }

    /**
     * Rejects a key whose label names another format than its content has.
     *
     * @param type the part of the label before {@code PRIVATE KEY}
     */
    private static void requireMatchingLabel(String type, byte[] der) throws MalformedKeyException {
        String actual = switch (der[afterVersion(der)]) {
            case Der.SEQUENCE -> ""; // The algorithm of PKCS#8
            case Der.INTEGER -> "RSA "; // The modulus of PKCS#1
            case Der.OCTET_STRING -> "EC "; // The private key of SEC 1
            default -> type;
        };
        if (!actual.equals(type)) {
            throw new MalformedKeyException(("the label \"%sPRIVATE KEY\" does not match the key's format; "
                            + "change it to \"%sPRIVATE KEY\" in the BEGIN and END lines")
                    .formatted(type, actual));
        }
    }

    private static PrivateKey pkcs8(byte[] der) throws GeneralSecurityException {
        for (String algorithm : List.of("EC", "RSA")) {
            try {
                return decode(algorithm, der);
            } catch (GeneralSecurityException another) {
                // Try the next algorithm.
            }
        }
        return decode("EdDSA", der);
    }

    private static PrivateKey decode(String algorithm, byte[] der) throws GeneralSecurityException {
        return KeyFactory.getInstance(algorithm).generatePrivate(new PKCS8EncodedKeySpec(der));
    }

    /**
     * Parses a SEC 1 key, {@code SEQUENCE { 1, private key, ... }}. The length of the private key identifies the curve,
     * because the JDK supports only one curve for each key length.
     */
    private static PrivateKey ec(byte[] der) throws GeneralSecurityException {
        int keyElement = afterVersion(der);
        int length = der[keyElement + 1];
        int bits = Math.min(521, length * 8);
        var curve = AlgorithmParameters.getInstance("EC");
        try {
            curve.init(new ECGenParameterSpec("secp" + bits + "r1"));
        } catch (InvalidParameterSpecException e) {
            throw new MalformedKeyException(("the EC key has %d bytes, but the curves P-256, P-384 and P-521 need 32, "
                            + "48 and 66; to correct its leading zeros, rewrite the key with: openssl ec -in OLD -out NEW")
                    .formatted(length));
        }
        return KeyFactory.getInstance("EC")
                .generatePrivate(new ECPrivateKeySpec(
                        new BigInteger(1, der, keyElement + 2, length), curve.getParameterSpec(ECParameterSpec.class)));
    }

    private static String text(String name, Path file) throws IOException {
        try {
            return Files.readString(file, StandardCharsets.ISO_8859_1);
        } catch (IOException e) {
            throw new IOException(name + ": failed to read " + file + ": " + DurableFiles.reason(e), e);
        }
    }
}
