package registry.server.authmethod;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.ByteArrayInputStream;
import java.security.GeneralSecurityException;
import java.security.InvalidKeyException;
import java.security.KeyFactory;
import java.security.PublicKey;
import java.security.cert.Certificate;
import java.security.cert.CertificateException;
import java.security.cert.CertificateFactory;
import java.security.interfaces.ECPublicKey;
import java.security.interfaces.RSAPublicKey;
import java.security.spec.InvalidKeySpecException;
import java.security.spec.X509EncodedKeySpec;
import java.util.Base64;
import java.util.List;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/** Parses the PEM-encoded keys and certificates in the configuration of an auth method. */
final class PemParser {
    /** The minimum RSA key size that RFC 7518, section 3.3, requires. */
    private static final int MIN_RSA_BITS = 2048;

    private static final Pattern PUBLIC_KEY =
            Pattern.compile("-----BEGIN PUBLIC KEY-----([^-]*)-----END PUBLIC KEY-----");

    private PemParser() {}

    /** Returns the key in a {@code PUBLIC KEY} or {@code CERTIFICATE} block. */
    static PublicKey publicKey(String pem) throws GeneralSecurityException {
        PublicKey key = pem.contains("-----BEGIN CERTIFICATE-----")
                ? certificates(pem).getFirst().getPublicKey()
                : decodePublicKey(pem);
        if (!isAcceptable(key)) {
            throw new InvalidKeyException("expected an ECDSA key, or an RSA key of at least 2048 bits");
        }
        return key;
    }

    /** Returns whether a key has a supported type and is long enough. */
    static boolean isAcceptable(PublicKey key) {
        return key instanceof ECPublicKey
                || (key instanceof RSAPublicKey rsa && rsa.getModulus().bitLength() >= MIN_RSA_BITS);
    }

    /** Parses all certificates in a PEM string. Throws if the string contains none. */
    static List<Certificate> certificates(String pem) throws CertificateException {
        var in = new ByteArrayInputStream(pem.getBytes(UTF_8));
        List<Certificate> certificates =
                List.copyOf(CertificateFactory.getInstance("X.509").generateCertificates(in));
        if (certificates.isEmpty()) {
            throw new CertificateException("no certificate found");
        }
        return certificates;
    }

    private static PublicKey decodePublicKey(String pem) throws GeneralSecurityException {
        Matcher block = PUBLIC_KEY.matcher(pem);
        if (!block.find()) {
            throw new InvalidKeyException(
                    pem.contains("-----BEGIN RSA PUBLIC KEY-----")
                            ? "the PEM label RSA PUBLIC KEY is not supported; change the label of a PKIX key to "
                                    + "PUBLIC KEY, or convert a PKCS #1 key with: openssl rsa -RSAPublicKey_in -pubout"
                            : "expected a PEM block of type PUBLIC KEY or CERTIFICATE");
        }
        try {
            var encoded = new X509EncodedKeySpec(Base64.getMimeDecoder().decode(block.group(1)));
            try {
                return KeyFactory.getInstance("RSA").generatePublic(encoded);
            } catch (InvalidKeySpecException notRsa) {
                return KeyFactory.getInstance("EC").generatePublic(encoded);
            }
        } catch (IllegalArgumentException | InvalidKeySpecException e) {
            throw new InvalidKeyException("the PEM block contains no RSA or ECDSA public key", e);
        }
    }
}
