package registry.agent.outbound;

import static java.util.stream.Collectors.toSet;

import java.security.GeneralSecurityException;
import java.security.cert.CertPathBuilder;
import java.security.cert.CertStore;
import java.security.cert.CollectionCertStoreParameters;
import java.security.cert.PKIXBuilderParameters;
import java.security.cert.TrustAnchor;
import java.security.cert.X509CertSelector;
import java.security.cert.X509Certificate;
import java.time.Instant;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.stream.Stream;
import javax.net.ssl.SSLPeerUnverifiedException;
import javax.security.auth.x500.X500Principal;

/**
 * Rejects a target whose trusted CA or self-signed certificate has expired. The JDK ignores the dates of trusted
 * certificates, but most of the target's clients do not.
 */
final class TrustExpiry {
    private TrustExpiry() {}

    /**
     * Requires that a chain, which the JDK has accepted, leads to a trusted certificate that has not expired.
     *
     * @param chain the certificates that the target has sent, starting with its own
     */
    static void check(List<X509Certificate> chain, List<X509Certificate> trusted) throws SSLPeerUnverifiedException {
        Set<X500Principal> names = chain.stream()
                .flatMap(each -> Stream.of(each.getSubjectX500Principal(), each.getIssuerX500Principal()))
                .collect(toSet());
        List<X509Certificate> candidates = trusted.stream()
                .filter(each -> names.contains(each.getSubjectX500Principal()))
                .toList();
        Optional<X509Certificate> expired =
                candidates.stream().filter(TrustExpiry::hasExpired).findFirst();
        if (expired.isPresent() && !leadsToUnexpired(chain, candidates)) {
            X509Certificate cause = expired.get();
            throw new SSLPeerUnverifiedException("x509: certificate \"%s\" expired at %s"
                    .formatted(
                            cause.getSubjectX500Principal(), cause.getNotAfter().toInstant()));
        }
    }

    /** Returns whether the chain is also valid without the expired certificates, as after the renewal of a CA. */
    private static boolean leadsToUnexpired(List<X509Certificate> chain, List<X509Certificate> trusted) {
        Set<TrustAnchor> anchors = trusted.stream()
                .filter(each -> !hasExpired(each))
                .map(each -> new TrustAnchor(each, null))
                .collect(toSet());
        var target = new X509CertSelector();
        target.setCertificate(chain.getFirst());
        try {
            var parameters = new PKIXBuilderParameters(anchors, target);
            parameters.setRevocationEnabled(false);
            parameters.addCertStore(CertStore.getInstance("Collection", new CollectionCertStoreParameters(chain)));
            CertPathBuilder.getInstance("PKIX").build(parameters);
            return true;
        } catch (GeneralSecurityException e) {
            // There is no anchor, or no path to one.
            return false;
        }
    }

    private static boolean hasExpired(X509Certificate certificate) {
        return Instant.now().isAfter(certificate.getNotAfter().toInstant());
    }
}
