package registry.it;

import java.nio.file.Path;
import java.util.List;
import java.util.Map;

/**
 * An authority, and certificates of an agent and of the command line, as {@code registry} makes
 * them.
 */
public record Certificates(Path ca, Path agent, Path agentKey, Path cli, Path cliKey) {
    /** Makes them in {@code folder}. */
    public static Certificates in(Path folder) {
        create(folder, "ca create");
        create(folder, "cert create -server");
        create(folder, "cert create -cli");
        return new Certificates(
                folder.resolve("consul-agent-ca.pem"),
                folder.resolve("dc1-server-consul-0.pem"),
                folder.resolve("dc1-server-consul-0-key.pem"),
                folder.resolve("dc1-cli-consul-0.pem"),
                folder.resolve("dc1-cli-consul-0-key.pem"));
    }

    /** Runs {@code registry tls WORDS} in the folder. */
    static void create(Path folder, String words) {
        String command = "cd '%s' && '%s' tls %s".formatted(folder, Launcher.registry(), words);
        Launcher.Result made = Launcher.run(List.of("sh", "-c", command), Map.of(), "");
        if (made.exit() != 0) {
            throw new IllegalStateException(made.all());
        }
    }

    /** Has an agent ask clients for a certificate of the authority. */
    AgentProcess.Setup addTo(AgentProcess.Setup setup) {
        return setup.with("ca_file", ca.toString())
                .with("cert_file", agent.toString())
                .with("key_file", agentKey.toString())
                .with("verify_incoming_https", true);
    }

    /** What clients need to know. */
    Map<String, String> variables() {
        return Map.of(
                "CONSUL_CACERT", ca.toString(),
                "CONSUL_CLIENT_CERT", cli.toString(),
                "CONSUL_CLIENT_KEY", cliKey.toString());
    }
}
