package registry.agent.config;

import static registry.agent.config.ConfigException.throwIf;

import java.nio.file.Path;
import java.util.List;
import java.util.function.Consumer;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;
import registry.agent.config.AgentConfig.Https;
import registry.common.tls.TlsFile;
import registry.common.tls.TlsFiles;
import registry.rpc.transport.TransportTls;

/**
 * Converts the TLS settings to the TLS configuration for RPC, HTTPS and health checks. A key in
 * {@code tls.internal_rpc} or {@code tls.https} takes precedence over {@code tls.defaults}, which takes precedence over
 * the top-level key.
 */
record TlsBinder(Settings settings, Consumer<String> warnings) {
    private static final String RPC = "internal_rpc";
    private static final String HTTPS = "https";
    private static final Pattern COMMAS = Pattern.compile("[,\\s]+");

    TransportTls.Config rpc(String domain) {
        boolean autoEncrypt = settings.section("auto_encrypt").getBoolean("tls");
        boolean hostname = sectionWith(RPC, "verify_server_hostname").getBoolean("verify_server_hostname");
        var tls = new TransportTls.Config(
                ca(RPC),
                /* certificate= */ pairedFile(RPC, "cert_file"),
                pairedFile(RPC, "key_file"),
                sectionWith(RPC, "verify_incoming").getBoolean("verify_incoming")
                        || settings.getBoolean("verify_incoming_rpc"),
                /* allowAgents= */ settings.section("auto_encrypt").getBoolean("allow_tls"),
                sectionWith(RPC, "verify_outgoing").getBoolean("verify_outgoing") || hostname || autoEncrypt,
                hostname ? "server." + domain : "",
                onlyTls13(RPC),
                cipherSuites(RPC));
        if (isUnpaired(RPC) || isUnpaired(HTTPS)) {
            warnings.accept("cert_file and key_file have no effect unless both are set");
        }
        boolean listens = settings.getBoolean("server") || !autoEncrypt;
        throwIf(
                listens && tls.verifyIncoming() && (tls.ca() == null || tls.certificate() == null),
                "verify_incoming set for RPC, but this node is missing required settings: %s",
                tls.ca() != null
                        ? "cert_file, key_file"
                        : tls.certificate() != null ? "ca_file" : "ca_file, cert_file, key_file");
        throwIf(
                tls.verifyOutgoing() && tls.ca() == null,
                "verify_outgoing set%s, but this node has no CA certificate: set ca_file",
                hostname
                        ? " (implied by verify_server_hostname)"
                        : autoEncrypt ? " (implied by auto_encrypt.tls)" : "");
        return tls;
    }

    /**
     * Validates the HTTPS settings and returns the HTTPS configuration.
     *
     * @param addresses the addresses to listen on, or an empty list if HTTPS is disabled
     */
    Https https(List<String> addresses) {
        var https = new Https(
                addresses,
                files(HTTPS),
                sectionWith(HTTPS, "verify_incoming").getBoolean("verify_incoming")
                        || settings.getBoolean("verify_incoming_https"),
                onlyTls13(HTTPS),
                cipherSuites(HTTPS),
                settings.section("limits").getDuration("https_handshake_timeout"));

        boolean verifyRequested = settings.getBoolean("verify_incoming_https")
                || settings.section("tls").section(HTTPS).getBoolean("verify_incoming");
        if (addresses.isEmpty() && verifyRequested) {
            warnings.accept("verify_incoming_https and tls.https.verify_incoming have no effect because HTTPS is "
                    + "disabled: set ports.https. Plain HTTP does not verify clients, so "
                    + "set ports.http to -1 once all clients use HTTPS");
        }
        throwIf(
                !addresses.isEmpty() && https.verifyIncoming() && https.files().ca() == null,
                "verify_incoming set for HTTPS, but this node has no CA certificate: set ca_file");
        return https;
    }

    TlsFiles checks() {
        return settings.getBoolean("enable_agent_tls_for_checks") ? files(RPC) : TlsFiles.NONE;
    }

    private TlsFiles files(String protocol) {
        return new TlsFiles(
                ca(protocol),
                TlsFile.of("cert_file", pairedFile(protocol, "cert_file")),
                TlsFile.of("key_file", pairedFile(protocol, "key_file")));
    }

    private @Nullable Path pairedFile(String protocol, String key) {
        return isUnpaired(protocol) ? null : sectionWith(protocol, key).path(key);
    }

    private boolean isUnpaired(String protocol) {
        return (sectionWith(protocol, "cert_file").path("cert_file") == null)
                != (sectionWith(protocol, "key_file").path("key_file") == null);
    }

    private @Nullable TlsFile ca(String protocol) {
        String key = sectionWith(protocol, "ca_file").path("ca_file") == null ? "ca_path" : "ca_file";
        return TlsFile.of(key, sectionWith(protocol, key).path(key));
    }

    /**
     * Returns the section with the highest precedence that sets the key. Returns the top-level settings if neither the
     * protocol's section nor {@code tls.defaults} sets it.
     */
    private Settings sectionWith(String protocol, String key) {
        Settings tls = settings.section("tls");
        Settings specific = tls.section(protocol);
        Settings defaults = tls.section("defaults");
        return specific.has(key) ? specific : defaults.has(key) ? defaults : settings;
    }

    private List<String> cipherSuites(String protocol) {
        String text = sectionWith(protocol, "tls_cipher_suites")
                .getString("tls_cipher_suites")
                .strip();
        return text.isEmpty() ? List.of() : List.of(COMMAS.split(text));
    }

    private boolean onlyTls13(String protocol) {
        String version = sectionWith(protocol, "tls_min_version").getString("tls_min_version");
        return switch (version) {
            case "", "tls10", "tls11", "tls12", "TLSv1_0", "TLSv1_1", "TLSv1_2", "TLS_AUTO" -> false;
            case "tls13", "TLSv1_3" -> true;
            default ->
                throw new ConfigException(
                        "tls_min_version: \"%s\", expected \"TLSv1_2\" or \"TLSv1_3\"".formatted(version));
        };
    }
}
