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
    private static final Logger log = LoggerFactory.getLogger(HttpsCertificates.class);
    private static final String RENEWAL_HINT =
            "correct or replace the TLS files (or fix this host's clock if it is wrong), then run \"registry reload\"";

    private final SslContextFactory.Server factory = new SslContextFactory.Server();
    private final String[] weakSuites = factory.getExcludeCipherSuites();
    private volatile TlsFiles.Loaded loaded;

    /**
     * Loads the certificate, the key and the CAs.
     *
     * @throws IOException if a file is unreadable or invalid. The message names the setting and the file.
     */
    HttpsCertificates(Https config) throws IOException {
        loaded = config.files().load(TlsFiles.Trust.CA);
        // Only warn, because an expired certificate must not prevent the agent from restarting.
        loaded.validityError(Instant.now())
                .ifPresent(problem -> log.warn(
                        "HTTPS certificate is not valid, so clients may reject it: {}; {}", problem, RENEWAL_HINT));
        configure(loaded, config, CipherSuites.enabled(loaded.context(), config.cipherSuites()));
    }

    private void configure(TlsFiles.Loaded files, Https config, String[] suites) {
        factory.setSslContext(files.context());
        factory.setNeedClientAuth(config.verifyIncoming());
        factory.setRenegotiationAllowed(false);
        factory.setExcludeProtocols();
        factory.setIncludeProtocols(
                config.onlyTls13() ? new String[] {"TLSv1.3"} : new String[] {"TLSv1.3", "TLSv1.2"});
        boolean usesDefaults = config.cipherSuites().isEmpty();
        factory.setExcludeCipherSuites(usesDefaults ? weakSuites : new String[0]);
        factory.setIncludeCipherSuites(usesDefaults ? new String[0] : suites);
    }

    TlsFiles.Loaded inUse() {
        return loaded;
    }

    SslContextFactory.Server factory() {
        return factory;
    }

    /**
     * Reloads the settings, the certificate, the key and the CAs, which then apply to new connections.
     *
     * @throws IOException if a file is invalid, in which case nothing changes
     */
    void reload(Https config) throws IOException {
        TlsFiles.Loaded next = loaded.reload(config.files(), TlsFiles.Trust.CA);
        String[] suites = CipherSuites.enabled(next.context(), config.cipherSuites());
        try {
            factory.reload(_ -> configure(next, config, suites));
        } catch (Exception e) {
            throw new IOException(e.getMessage(), e);
        }
        loaded = next;
    }
}
