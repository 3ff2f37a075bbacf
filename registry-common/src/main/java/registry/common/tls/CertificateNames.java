package registry.common.tls;

import java.security.cert.CertificateParsingException;
import java.security.cert.X509Certificate;
import java.util.Collection;
import java.util.List;

/** The rule that matches a DNS name against a certificate, as in Go's {@code VerifyHostname}. */
public final class CertificateNames {
    /** The type of a dNSName among the subject alternative names (RFC 5280, section 4.2.1.6). */
    private static final Integer DNS_NAME = 2;

    private CertificateNames() {}

    /**
     * Returns whether a subject alternative name of the certificate matches a DNS name. Case and a final dot in
     * {@code name} are ignored, and underscores are allowed. A wildcard stands for the whole leftmost label (RFC 9525,
     * section 6.3). The common name is not used, and a certificate whose names cannot be parsed covers nothing.
     */
    public static boolean covers(X509Certificate certificate, String name) {
        Collection<List<?>> entries;
        try {
            entries = certificate.getSubjectAlternativeNames();
        } catch (CertificateParsingException e) {
            return false;
        }
        return entries != null
                && entries.stream()
                        .filter(entry -> DNS_NAME.equals(entry.getFirst()))
                        .anyMatch(entry -> matches(String.valueOf(entry.get(1)), name));
    }

    private static boolean matches(String pattern, String name) {
        String relative = name.endsWith(".") ? name.substring(0, name.length() - 1) : name;
        int firstDot = relative.indexOf('.');
        return pattern.equalsIgnoreCase(relative)
                || (firstDot > 0 && pattern.equalsIgnoreCase("*" + relative.substring(firstDot)));
    }
}
