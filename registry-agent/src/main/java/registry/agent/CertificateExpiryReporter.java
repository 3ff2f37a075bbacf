package registry.agent;

import java.security.cert.X509Certificate;
import java.time.Duration;
import java.time.Instant;
import java.util.Comparator;
import java.util.Map;
import java.util.Objects;
import java.util.TreeMap;
import java.util.function.BinaryOperator;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import registry.agent.http.HttpApi;
import registry.agent.metrics.Metrics;
import registry.agent.token.MemberMetadataPublisher;
import registry.common.identity.MembershipView;
import registry.rpc.transport.TransportTls;

/**
 * Reports when this agent's TLS certificates expire. Among the certificates used for RPC and HTTPS, it selects the leaf
 * certificate and the CA certificate that expire first. Their remaining lifetimes are reported as gauges, and their
 * validity periods are gossiped as member metadata.
 *
 * @param tls the TLS settings of the server RPC port, or null if that port does not use TLS
 */
record CertificateExpiryReporter(@Nullable TransportTls tls, HttpApi http) implements Metrics.Gauges {
    /**
     * Returns the leaf certificate that expires first and the CA certificate that expires first. The map keys are the
     * member metadata keys under which their validity periods are gossiped.
     */
    private Map<String, X509Certificate> earliestExpiring() {
        var earliest = new TreeMap<String, X509Certificate>();
        Stream.of(tls == null ? null : tls.inUse(), http.certificates())
                .filter(Objects::nonNull)
                .forEach(loaded -> {
                    add(earliest, MembershipView.CERTIFICATE, loaded.certificate());
                    add(earliest, MembershipView.CA_CERTIFICATE, loaded.authority());
                });
        return earliest;
    }

    private static void add(Map<String, X509Certificate> earliest, String key, @Nullable X509Certificate added) {
        if (added != null) {
            earliest.merge(key, added, BinaryOperator.minBy(Comparator.comparing(X509Certificate::getNotAfter)));
        }
    }

    void announce(MemberMetadataPublisher members) {
        var metadata = new TreeMap<String, String>();
        earliestExpiring()
                .forEach((key, certificate) -> metadata.put(
                        key,
                        certificate.getNotBefore().toInstant()
                                + "/"
                                + certificate.getNotAfter().toInstant()));
        if (!metadata.isEmpty()) {
            members.announce(metadata);
        }
    }

    @Override
    public void read(Sink sink) {
        earliestExpiring()
                .forEach((key, certificate) -> sink.put(
                        "agent.%s.expiry".formatted(key.replace(':', '.')),
                        Duration.between(
                                        Instant.now(), certificate.getNotAfter().toInstant())
                                .toSeconds()));
    }
}
