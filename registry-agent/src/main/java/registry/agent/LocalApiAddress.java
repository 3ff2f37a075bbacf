package registry.agent;

import java.net.URI;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import org.jspecify.annotations.Nullable;
import registry.agent.config.AgentConfig;
import registry.agent.config.AgentConfig.Https;
import registry.common.client.RegistryClient;
import registry.common.net.IpAddresses;
import registry.common.tls.ClientTls;
import registry.common.tls.TlsFiles;

/** The address at which an agent calls its own HTTP API, for watches and liveness checks. */
record LocalApiAddress(URI address, ClientTls tls) {
    private static final String UNIX = "unix://";

    /** Returns the local API address, preferring plain HTTP to HTTPS, or null if the API is disabled. */
    static @Nullable LocalApiAddress of(AgentConfig config) {
        if (config.ports().http() > 0) {
            List<String> addresses = config.http().addresses();
            Optional<String> host = addresses.stream().filter(IpAddresses::isIp).findFirst();
            if (host.isPresent()) {
                return plain(address("http", host.get(), config.ports().http()));
            }
            if (!addresses.isEmpty()) {
                String path = addresses.getFirst().substring(UNIX.length());
                return plain(RegistryClient.socket(Path.of(path)));
            }
        }
        Https https = config.https();
        return https.addresses().isEmpty()
                ? null
                : new LocalApiAddress(
                        address(
                                "https",
                                https.addresses().getFirst(),
                                config.ports().https()),
                        tls(https));
    }

    private static LocalApiAddress plain(URI address) {
        return new LocalApiAddress(address, ClientTls.DEFAULT);
    }

    private static URI address(String scheme, String host, int port) {
        return URI.create(scheme + "://" + IpAddresses.withPort(IpAddresses.loopbackIfAny(host), port));
    }

    /**
     * Returns TLS settings that do not verify the server's certificate. Verification is unnecessary, because only this
     * agent listens on the address.
     */
    private static ClientTls tls(Https https) {
        return new ClientTls(
                // Always offer the certificate, because a reload can enable verify_incoming.
                new TlsFiles(null, https.files().certificate(), https.files().key()),
                false,
                "",
                new ClientTls.Options("ca_file", "cert_file", "key_file", "the server name"));
    }

    RegistryClient client() {
        return RegistryClient.shortLived(address, Map.of(), tls);
    }
}
