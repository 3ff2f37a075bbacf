package registry.common.tls;

import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.security.GeneralSecurityException;
import java.security.cert.CertPathValidatorException;
import java.security.cert.Certificate;
import java.security.cert.CertificateParsingException;
import java.security.cert.PKIXCertPathChecker;
import java.security.cert.X509CertSelector;
import java.security.cert.X509Certificate;
import java.util.ArrayList;
import java.util.Collection;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;

/**
 * Enforces the name constraints (RFC 5280, section 4.2.1.10) of trusted CAs on DNS names and IP addresses. The JDK
 * enforces only those of intermediate CAs.
 */
public final class NameConstraints extends PKIXCertPathChecker {
    public static final String OID = "2.5.29.30";

    // The types of subject alternative names, and the DER tag of a DNS name.
    private static final int DNS_NAME = 2;
    private static final int IP_ADDRESS = 7;
    private static final int IA5_STRING = 0x16;

    private static final Pattern HOST_AS_COMMON_NAME =
            Pattern.compile("(?:^|[,+])CN=([\\w*-]+(?:\\.[\\w*-]+)+)(?=$|[,+])");

    private final List<X509Certificate> trusted;
    private final boolean checksCommonName;

    /** The trusted CAs that have issued the first certificate of the current path, or null before that certificate. */
    private @Nullable List<X509Certificate> roots;

    /**
     * Creates a checker.
     *
     * @param checksCommonName whether a common name can identify a host, as it does for the JDK's HTTPS clients
     */
    NameConstraints(Collection<X509Certificate> trusted, boolean checksCommonName) {
        this.trusted = List.copyOf(trusted);
        this.checksCommonName = checksCommonName;
    }

    static boolean isConstrained(X509Certificate authority) {
        return authority.getExtensionValue(OID) != null;
    }

    /** Returns an error that names the violation, unless one of the CAs permits all subject alternative names. */
    public static Optional<String> findViolation(List<X509Certificate> authorities, X509Certificate certificate) {
        return findViolation(authorities, certificate, /* checksCommonName= */ false);
    }

    private static Optional<String> findViolation(
            List<X509Certificate> authorities, X509Certificate certificate, boolean checksCommonName) {
        Optional<String> violation = Optional.empty();
        for (X509Certificate authority : authorities) {
            violation = isConstrained(authority)
                    ? findViolation(authority, certificate, checksCommonName)
                    : Optional.empty();
            if (violation.isEmpty()) {
                break;
            }
        }
        return violation;
    }

    private static Optional<String> findViolation(
            X509Certificate authority, X509Certificate certificate, boolean checksCommonName) {
        try {
            for (Name name : names(certificate, checksCommonName)) {
                if (!permits(authority, name)) {
                    return Optional.of("the name constraints of the CA \"%s\" do not permit the name %s"
                            .formatted(authority.getSubjectX500Principal(), name.text()));
                }
            }
            return Optional.empty();
        } catch (CertificateParsingException | IOException e) {
            return Optional.of("failed to check the certificate against its CA's name constraints: " + e.getMessage());
        }
    }

    private record Name(int type, String text) {}

    private static List<Name> names(X509Certificate certificate, boolean checksCommonName)
            throws CertificateParsingException {
        var names = new ArrayList<Name>();
        for (List<?> entry : Objects.requireNonNullElse(certificate.getSubjectAlternativeNames(), List.<List<?>>of())) {
            if (entry.getFirst() instanceof Integer type && (type == DNS_NAME || type == IP_ADDRESS)) {
                names.add(new Name(type, String.valueOf(entry.get(1))));
            }
        }
        // Without a DNS name, the JDK matches a host against the common name. As in OpenSSL, it counts if it has a dot.
        if (checksCommonName
                && certificate.getBasicConstraints() < 0
                && names.stream().noneMatch(name -> name.type() == DNS_NAME)) {
            HOST_AS_COMMON_NAME
                    .matcher(certificate.getSubjectX500Principal().getName())
                    .results()
                    .forEach(match -> names.add(new Name(DNS_NAME, match.group(1))));
        }
        return names;
    }

    private static boolean permits(X509Certificate authority, Name name) throws IOException {
        var selector = new X509CertSelector();
        if (name.type() == DNS_NAME) {
            // As a string, the name could contain neither a wildcard nor an underscore.
            selector.addPathToName(DNS_NAME, Der.element(IA5_STRING, name.text().getBytes(StandardCharsets.US_ASCII)));
        } else {
            selector.addPathToName(IP_ADDRESS, name.text());
        }
        try {
            return selector.match(authority);
        } catch (IndexOutOfBoundsException e) {
            // The JDK cannot compare with an empty name. As a permitted domain, it stands for all domains.
            return !name.text().isEmpty();
        }
    }

    @Override
    public void init(boolean forward) {
        roots = null;
    }

    @Override
    public boolean isForwardCheckingSupported() {
        return false;
    }

    @Override
    public Set<String> getSupportedExtensions() {
        return Set.of();
    }

    /** Checks the next certificate of a path, which runs from the trusted CA to the peer. */
    @Override
    public void check(Certificate next, Collection<String> unresolvedExtensions) throws CertPathValidatorException {
        var certificate = (X509Certificate) next;
        if (roots == null) {
            roots = issuersOf(certificate, trusted);
        }
        Optional<String> violation = findViolation(roots, certificate, checksCommonName);
        if (violation.isPresent()) {
            throw new CertPathValidatorException(violation.get());
        }
    }

    /** Returns the CAs that have signed a certificate. Several versions of a CA can have the same key. */
    static List<X509Certificate> issuersOf(X509Certificate certificate, List<X509Certificate> authorities) {
        var issuers = new ArrayList<X509Certificate>();
        for (X509Certificate authority : authorities) {
            if (authority.getSubjectX500Principal().equals(certificate.getIssuerX500Principal())) {
                try {
                    certificate.verify(authority.getPublicKey());
                    issuers.add(authority);
                } catch (GeneralSecurityException e) {
                    // This is another CA with the same name.
                }
            }
        }
        return issuers;
    }
}
