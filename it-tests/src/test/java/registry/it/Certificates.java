package registry.it;

import static java.nio.file.StandardCopyOption.COPY_ATTRIBUTES;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import registry.common.harness.CleanupReaper;

/**
 * The files that {@code registry tls} creates: the CA certificate, a certificate and key for a server, and a
 * certificate and key for the CLI.
 */
public record Certificates(Path ca, Path agent, Path agentKey, Path cli, Path cliKey) {
    private static @Nullable Path originals;

    /**
     * Copies a CA, a server certificate and a CLI certificate to {@code directory}. All tests in a JVM get the same
     * ones, because creating them starts six JVMs.
     */
    public static Certificates in(Path directory) {
        try (Stream<Path> files = Files.list(originals())) {
            for (Path file : files.toList()) {
                Files.copy(file, directory.resolve(file.getFileName()), COPY_ATTRIBUTES);
            }
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
        return new Certificates(
                directory.resolve("consul-agent-ca.pem"),
                directory.resolve("dc1-server-consul-0.pem"),
                directory.resolve("dc1-server-consul-0-key.pem"),
                directory.resolve("dc1-cli-consul-0.pem"),
                directory.resolve("dc1-cli-consul-0-key.pem"));
    }

    private static synchronized Path originals() throws IOException {
        if (originals == null) {
            Path directory = Files.createTempDirectory("registry-certificates");
            CleanupReaper.deleteOnExit(directory);
            create(directory, "ca create");
            create(directory, "cert create -server");
            create(directory, "cert create -cli");
            originals = directory;
        }
        return originals;
    }

    /** Runs {@code registry tls ARGS} in the directory. */
    static void create(Path directory, String args) {
        String command = "cd '%s' && '%s' tls %s".formatted(directory, Launcher.registry(), args);
        Launcher.Result result = Launcher.run(List.of("sh", "-c", command), Map.of(), "");
        if (result.exit() != 0) {
            throw new IllegalStateException(result.all());
        }
    }

    /** Configures the agent to use the server certificate and to require a client certificate for HTTPS. */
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
