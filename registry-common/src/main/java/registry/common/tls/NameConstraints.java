package registry.common.tls;

import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.security.GeneralSecurityException;
import java.security.cert.CertPathValidatorException;
import java.security.cert.Certificate;
import java.security.cert.CertificateParsingException;
import java.security.cert.PKIXCertPathChecker;
import java.security.cert.PKIXReason;
import java.security.cert.X509CertSelector;
import java.security.cert.X509Certificate;
import java.util.ArrayList;
import java.util.Collection;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.regex.Pattern;
import java.util.stream.Stream;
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

    /** Excludes IPv4 addresses, which the JDK never matches against the common name. */
    private static final Pattern HOST_AS_COMMON_NAME =
            Pattern.compile("(?:^|[,+])CN=(?![\\d.]+(?:$|[,+]))([\\w*-]+(?:\\.[\\w*-]+)+)(?=$|[,+])");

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

    /** Returns an error that names the violation, unless the CA permits all subject alternative names. */
    public static Optional<String> findViolation(X509Certificate authority, X509Certificate certificate) {
        return findViolation(List.of(authority), certificate, /* checksCommonName= */ false);
    }

    /**
     * Returns an error that names a violation, if every path from a chain's first certificate to a trusted CA has one.
     */
    static Optional<String> findViolationInChain(List<X509Certificate> chain, List<X509Certificate> trusted) {
        List<X509Certificate> issuers =
                Stream.concat(trusted.stream(), chain.stream()).distinct().toList();
        List<Optional<String>> violations = completePaths(List.of(chain.getFirst()), issuers, trusted)
                .map(NameConstraints::findViolationOnPath)
                .toList();
        return violations.isEmpty() || violations.contains(Optional.empty()) ? Optional.empty() : violations.getFirst();
    }

    /** Returns each continuation of a path up to the first trusted CA. */
    private static Stream<List<X509Certificate>> completePaths(
            List<X509Certificate> path, List<X509Certificate> issuers, List<X509Certificate> trusted) {
        if (trusted.contains(path.getLast())) {
            return Stream.of(path);
        }
        return issuersOf(path.getLast(), issuers).stream()
                .filter(issuer -> !path.contains(issuer))
                .map(issuer -> Stream.concat(path.stream(), Stream.of(issuer)).toList())
                .flatMap(longer -> completePaths(longer, issuers, trusted));
    }

    /** Checks each certificate of a path against the CAs that follow it. */
    private static Optional<String> findViolationOnPath(List<? extends Certificate> path) {
        for (int i = 0; i < path.size(); i++) {
            for (Certificate authority : path.subList(i + 1, path.size())) {
                Optional<String> violation = findViolation((X509Certificate) authority, (X509Certificate) path.get(i));
                if (violation.isPresent()) {
                    return violation;
                }
            }
        }
        return Optional.empty();
    }

    /** The JDK wraps a checker's exception in one that also has the path. This accepts only the latter. */
    public static boolean isViolation(CertPathValidatorException failure) {
        return failure.getReason() == PKIXReason.INVALID_NAME && failure.getCertPath() != null;
    }

    /** Describes a {@link #isViolation violation}. For an intermediate CA, the JDK's message omits the name. */
    public static String describe(CertPathValidatorException violation) {
        return findViolationOnPath(violation.getCertPath().getCertificates())
                .orElse(String.valueOf(violation.getMessage()));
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
            throw new CertPathValidatorException(violation.get(), null, null, -1, PKIXReason.INVALID_NAME);
        }
    }

    /** Returns the CAs that have signed a certificate. Several versions of a CA can have the same key. */
    private static List<X509Certificate> issuersOf(X509Certificate certificate, List<X509Certificate> authorities) {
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
