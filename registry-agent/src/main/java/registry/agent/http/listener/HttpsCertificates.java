package registry.agent.http.listener;

import java.io.IOException;
import java.time.Instant;
import org.eclipse.jetty.util.ssl.SslContextFactory;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import registry.agent.config.AgentConfig.Https;
import registry.common.tls.CipherSuites;
import registry.common.tls.TlsFiles;

/** The certificate that HTTPS shows, and the authorities that it trusts clients by. */
final class HttpsCertificates {
    private static final Logger LOG = LoggerFactory.getLogger(HttpsCertificates.class);
    private static final String CURE =
            "make one with \"registry tls cert create\" and run \"registry reload\"";

    private final SslContextFactory.Server factory = new SslContextFactory.Server();
    private volatile TlsFiles.Loaded loaded;

    /**
     * @throws IOException when a file can't be used; the message names key and file
     */
    HttpsCertificates(Https config) throws IOException {
        loaded = config.files().load(TlsFiles.Trust.CA);
        // An agent that is started again must not fail because of a date.
        loaded.fault(Instant.now())
                .ifPresent(fault -> LOG.warn("HTTPS: {}: clients will refuse it; {}", fault, CURE));
        factory.setSslContext(loaded.context());
        factory.setNeedClientAuth(config.verifyIncoming());
        factory.setRenegotiationAllowed(false);
        factory.setExcludeProtocols();
        factory.setIncludeProtocols(
                config.onlyTls13()
                        ? new String[] {"TLSv1.3"}
                        : new String[] {"TLSv1.3", "TLSv1.2"});
        if (!config.cipherSuites().isEmpty()) {
            factory.setExcludeCipherSuites();
            factory.setIncludeCipherSuites(
                    CipherSuites.enabled(loaded.context(), config.cipherSuites()));
        }
    }

    TlsFiles.Loaded inUse() {
        return loaded;
    }

    SslContextFactory.Server factory() {
        return factory;
    }

    /**
     * Reads the files again, for connections that come from now on. While they can't be used, the
     * old certificate stays in use.
     */
    void reload(Https config) {
        try {
            TlsFiles.Loaded next = loaded.renewed(config.files(), TlsFiles.Trust.CA);
            factory.reload(same -> same.setSslContext(next.context()));
            loaded = next;
        } catch (Exception e) {
            LOG.error("HTTPS keeps its old certificate: {}; {}", e.getMessage(), CURE);
        }
    }
}
