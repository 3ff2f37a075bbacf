package registry.consul;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;
import static registry.testsupport.Waits.WAIT_TIMEOUT;

import java.io.IOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Map;
import registry.api.json.Json;
import registry.common.acl.DefaultPolicy;
import registry.testsupport.Prerequisites;
import tools.jackson.databind.JsonNode;

/** A real Consul server with ACLs. {@code dev/install/consul.sh} provides the binary. */
final class ConsulServer implements AutoCloseable {
    static final String ROOT = "00000000-0000-4000-8000-000000000000";

    /** An address of its own, so that no outgoing connection takes a port before Consul starts. */
    private static final String ADDRESS = "127.0.85.1";

    private final HttpClient http =
            HttpClient.newBuilder().version(HttpClient.Version.HTTP_1_1).build();
    private final Process process;
    private final int port;

    /** Starts Consul, or skips the test if it is not available. */
    ConsulServer(Path directory, DefaultPolicy defaultPolicy) throws IOException, InterruptedException {
        var command = new ProcessBuilder(binary(), "agent", "-dev", "-log-level=warn", "-hcl");
        InetAddress address = InetAddress.getByName(ADDRESS);
        try (var api = new ServerSocket(0, 1, address);
                var rpc = new ServerSocket(0, 1, address);
                var gossip = new ServerSocket(0, 1, address)) {
            port = api.getLocalPort();
            String config = """
                    bind_addr = "%s" client_addr = "%s" disable_update_check = true
                    ports { http = %d server = %d serf_lan = %d serf_wan = -1 dns = -1 grpc = -1 }
                    connect { enabled = false }
                    acl { enabled = true default_policy = "%s" tokens { master = "%s" } }
                    """.formatted(
                            ADDRESS, ADDRESS, port, rpc.getLocalPort(), gossip.getLocalPort(), defaultPolicy, ROOT);
            command.command().add(config);
        }
        process = command.redirectErrorStream(true)
                .redirectOutput(directory.resolve("consul.log").toFile())
                .start();
    }

    private static String binary() throws IOException, InterruptedException {
        Process install = new ProcessBuilder("sh", "../dev/install/consul.sh")
                .redirectErrorStream(true)
                .start();
        String output = new String(install.getInputStream().readAllBytes(), UTF_8);
        Prerequisites.require(install.waitFor() == 0, "Consul binary is not available: " + output);
        return output.lines().toList().getLast();
    }

    /** Waits until Consul accepts policies, which it does only after it has left legacy mode. */
    void awaitReady() {
        await().until(() -> createPolicy(Map.of("Name", "ready")));
    }

    /** Returns whether Consul accepts the policy. */
    boolean createPolicy(Object policy) throws InterruptedException {
        try {
            return send("PUT", "/v1/acl/policy", ROOT, Json.write(policy)).statusCode() == 200;
        } catch (IOException e) {
            // Some invalid rules cause a panic, after which Consul closes the connection.
            return false;
        }
    }

    /** Sends a request that must succeed, and returns the response. */
    JsonNode call(String method, String path, String token, Object body) throws IOException, InterruptedException {
        HttpResponse<byte[]> response = send(method, path, token, Json.write(body));
        assertThat(response.statusCode()).as(new String(response.body(), UTF_8)).isEqualTo(200);
        return Json.tree(response.body());
    }

    Path saveSnapshot(Path file) throws IOException, InterruptedException {
        return Files.write(file, send("GET", "/v1/snapshot", ROOT, new byte[0]).body());
    }

    /** Restores a snapshot, and fails if Consul rejects it or exits. */
    void restoreSnapshot(Path file) throws IOException, InterruptedException {
        HttpResponse<byte[]> response = send("PUT", "/v1/snapshot", ROOT, Files.readAllBytes(file));
        assertThat(response.statusCode()).as(new String(response.body(), UTF_8)).isEqualTo(200);
    }

    private HttpResponse<byte[]> send(String method, String path, String token, byte[] body)
            throws IOException, InterruptedException {
        return http.send(
                HttpRequest.newBuilder(URI.create("http://%s:%d%s".formatted(ADDRESS, port, path)))
                        .method(method, HttpRequest.BodyPublishers.ofByteArray(body))
                        .header("X-Consul-Token", token)
                        .timeout(WAIT_TIMEOUT)
                        .build(),
                HttpResponse.BodyHandlers.ofByteArray());
    }

    @Override
    public void close() {
        http.shutdownNow();
        process.destroyForcibly().onExit().join();
    }
}
