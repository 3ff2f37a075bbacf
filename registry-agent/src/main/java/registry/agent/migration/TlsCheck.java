package registry.agent.migration;

import java.io.IOException;
import java.security.cert.X509Certificate;
import java.time.Instant;
import java.util.Collection;
import java.util.List;
import java.util.Optional;
import registry.agent.config.AgentConfig;
import registry.common.tls.CertificateNames;
import registry.common.tls.CipherSuites;
import registry.common.tls.TlsFiles;
import registry.rpc.transport.TlsSelfTest;
import registry.rpc.transport.TransportTls;

/** The part of the {@link MigrationCheck} that loads and tries out the TLS files. */
record TlsCheck(AgentConfig config, Collection<String> warnings, Collection<String> rejected) {
    void run() {
        AgentConfig.Https https = config.https();
        if (!https.addresses().isEmpty()) {
            load(https.files(), https.cipherSuites())
                    .flatMap(loaded -> loaded.validityError(Instant.now()))
                    .ifPresent(problem -> warnings.add(problem + ", so HTTPS clients may reject it"));
        }
        TransportTls.Config rpc = config.rpcTls();
        if (rpc.isUsed()) {
            load(rpc.files(), rpc.cipherSuites())
                    .ifPresent(config.node().server() ? this::checkServer : this::checkClient);
        }
        if (rpc.ca() != null && !rpc.verifyOutgoing()) {
            warnings.add("verify_outgoing is not set, so this agent connects to servers without TLS, and "
                    + "servers with verify_incoming reject it. Older Consul versions need only "
                    + "a CA to use TLS. If the servers have certificates, set verify_outgoing");
        }
    }

    private Optional<TlsFiles.Loaded> load(TlsFiles files, List<String> cipherSuites) {
        try {
            TlsFiles.Loaded loaded = files.load(TlsFiles.Trust.CA);
            CipherSuites.enabled(loaded.context(), cipherSuites);
            return Optional.of(loaded);
        } catch (IOException e) {
            String problem = e.getMessage() + ". The agent does not start until you correct the file or the setting";
            // RPC and HTTPS usually share their files.
            if (!rejected.contains(problem)) {
                rejected.add(problem);
            }
            return Optional.empty();
        }
    }

    private void checkServer(TlsFiles.Loaded loaded) {
        TransportTls.Config rpc = config.rpcTls();
        if (!rpc.verifyOutgoing()) {
            // Reject a single server too, because client agents with these settings cannot connect.
            if (rpc.verifyIncoming()) {
                rejected.add("verify_incoming is set without verify_outgoing, so servers would connect "
                        + "without TLS and reject each other. Set verify_outgoing on every agent");
            }
        } else if (loaded.certificate() == null) {
            rejected.add("This server has no certificate, so agents with verify_outgoing cannot connect "
                    + "to it. Set cert_file and key_file");
        } else {
            try {
                TlsSelfTest.asServer(rpc);
            } catch (IOException e) {
                rejected.add(TlsSelfTest.describeRejection(rpc, loaded, "agents with these settings", e));
            }
        }
    }

    private void checkClient(TlsFiles.Loaded loaded) {
        TransportTls.Config rpc = config.rpcTls();
        X509Certificate certificate = loaded.certificate();
        String serverName = "server.%s.%s"
                .formatted(config.node().datacenter(), config.dns().domain());
        if (certificate != null && CertificateNames.covers(certificate, serverName)) {
            warnings.add(("%s: the certificate covers %s, so this client agent can act as a server, even "
                            + "with verify_server_hostname. Give it a certificate without that name or wildcard")
                    .formatted(loaded.file(), serverName));
        }
        if (certificate != null && rpc.verifyOutgoing()) {
            try {
                TlsSelfTest.asClient(rpc);
            } catch (IOException e) {
                // Consul also requires clientAuth and a trusted CA. If it works without them, then
                // its servers do not verify clients, and the certificate serves only HTTPS.
                boolean isForHttpsOnly = !rpc.verifyIncoming() && !TlsSelfTest.mayIdentifyClient(loaded);
                (isForHttpsOnly ? warnings : rejected)
                        .add(TlsSelfTest.describeRejection(rpc, loaded, "servers with verify_incoming", e));
            }
        }
    }
}
