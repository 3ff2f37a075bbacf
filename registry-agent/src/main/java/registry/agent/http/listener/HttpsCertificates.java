package registry.agent.http.listener;

import java.io.IOException;
import java.time.Instant;
import org.eclipse.jetty.util.ssl.SslContextFactory;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import registry.agent.config.AgentConfig.Https;
import registry.common.tls.CipherSuites;
import registry.common.tls.TlsFiles;

/** The HTTPS server certificate and the CAs that are trusted for client certificates. */
final class HttpsCertificates {
    private static final Logger LOG = LoggerFactory.getLogger(HttpsCertificates.class);
    private static final String RENEWAL_HINT =
            "correct or replace the TLS files (or fix this host's clock if it is wrong), then run "
                    + "\"registry reload\"";

    private final SslContextFactory.Server factory = new SslContextFactory.Server();
    private volatile TlsFiles.Loaded loaded;

    /**
     * Loads the certificate, the key and the CAs.
     *
     * @throws IOException if a file is unreadable or invalid. The message names the setting and the
     *     file.
     */
    HttpsCertificates(Https config) throws IOException {
        loaded = config.files().load(TlsFiles.Trust.CA);
        // Only warn, because an expired certificate must not prevent the agent from restarting.
        loaded.validityError(Instant.now())
                .ifPresent(problem ->
                        LOG.warn(
                                "HTTPS certificate is not valid, so clients may reject it: {}; {}",
                                problem,
                                RENEWAL_HINT));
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
     * Reloads the certificate, the key and the CAs, which then apply to new connections. If the
     * files are invalid, logs an error and keeps the current certificate.
     */
    void reload(Https config) {
        try {
            TlsFiles.Loaded next = loaded.reload(config.files(), TlsFiles.Trust.CA);
            factory.reload(contextFactory -> contextFactory.setSslContext(next.context()));
            loaded = next;
        } catch (Exception e) {
            LOG.error(
                    "failed to reload HTTPS certificate, keeping the current one: {}; {}",
                    e.getMessage(),
                    RENEWAL_HINT);
        }
    }
}
