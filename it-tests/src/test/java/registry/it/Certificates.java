package registry.it;

import java.nio.file.Path;
import java.util.List;
import java.util.Map;

/**
 * The files that {@code registry tls} creates: the CA certificate, a certificate and key for a
 * server, and a certificate and key for the CLI.
 */
public record Certificates(Path ca, Path agent, Path agentKey, Path cli, Path cliKey) {
    /** Creates a CA, a server certificate and a CLI certificate in {@code directory}. */
    public static Certificates in(Path directory) {
        create(directory, "ca create");
        create(directory, "cert create -server");
        create(directory, "cert create -cli");
        return new Certificates(
                directory.resolve("consul-agent-ca.pem"),
                directory.resolve("dc1-server-consul-0.pem"),
                directory.resolve("dc1-server-consul-0-key.pem"),
                directory.resolve("dc1-cli-consul-0.pem"),
                directory.resolve("dc1-cli-consul-0-key.pem"));
    }

    /** Runs {@code registry tls ARGS} in the directory. */
    static void create(Path directory, String args) {
        String command = "cd '%s' && '%s' tls %s".formatted(directory, Launcher.registry(), args);
        Launcher.Result result = Launcher.run(List.of("sh", "-c", command), Map.of(), "");
        if (result.exit() != 0) {
            throw new IllegalStateException(result.all());
        }
    }

    /**
     * Configures the agent to use the server certificate and to require a client certificate for
     * HTTPS.
     */
    AgentProcess.Builder addTo(AgentProcess.Builder setup) {
        return setup.with("ca_file", ca.toString())
                .with("cert_file", agent.toString())
                .with("key_file", agentKey.toString())
                .with("verify_incoming_https", true);
    }

    /** Returns the environment variables that configure a client for mutual TLS. */
    Map<String, String> variables() {
        return Map.of(
                "CONSUL_CACERT", ca.toString(),
                "CONSUL_CLIENT_CERT", cli.toString(),
                "CONSUL_CLIENT_KEY", cliKey.toString());
    }
}
