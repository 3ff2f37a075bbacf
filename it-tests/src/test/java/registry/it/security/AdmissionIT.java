package registry.it.security;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;
import static registry.testsupport.Waits.WAIT_TIMEOUT;

import java.io.IOException;
import java.net.Socket;
import java.net.SocketException;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Callable;
import javax.net.ssl.SSLException;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.api.parallel.Execution;
import org.junit.jupiter.api.parallel.ExecutionMode;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;
import registry.api.json.Json;
import registry.common.tls.TlsFile;
import registry.common.tls.TlsFiles;
import registry.common.util.ByteArrays;
import registry.it.fixture.AgentPorts;
import registry.it.fixture.AgentProcess;
import registry.it.fixture.Certificates;

/**
 * Tests which peers may connect to a server's RPC port at each step of the TLS and gossip encryption guides. The server
 * logs at startup what access it gives to peers that lack the gossip key. The test verifies that such peers get exactly
 * that access. It also verifies that a client agent that follows the same guide keeps working.
 */
@Execution(ExecutionMode.CONCURRENT)
final class AdmissionIT {
    private static final String KEY = "pUqJrVyVRj5jsiYEkM/tFQYfWyJIv4s3XkvDwy7Cu5s=";
    private static final byte RAFT_PROTOCOL = 1;
    private static final byte RPC_PROTOCOL = 2;
    private static final byte FEATURE_LEVEL = 1;

    private static Certificates certificates;

    /**
     * A test case that configures a server and a client agent. It also states the access that two kinds of peer are
     * expected to get on the server's RPC port. An access level is {@code server}, {@code client} or {@code rejected}.
     *
     * @param server the server's settings in addition to {@code encrypt}
     * @param client the client agent's settings in addition to {@code encrypt}
     * @param unauthenticated the expected access for a peer that has neither the gossip key nor a certificate
     * @param clientCertificateOnly the expected access for a peer that has a client certificate but not the gossip key
     */
    record Recipe(String name, String server, String client, String unauthenticated, String clientCertificateOnly) {
        @Override
        public String toString() {
            return name;
        }
    }

    @BeforeAll
    static void createCertificates(@TempDir Path directory) {
        certificates = Certificates.in(directory);
    }

    /**
     * Returns the test cases. The server and client configurations are written as space-separated lists of boolean
     * settings. A setting is true unless it has a leading "!". The words "ca" and "cert" are shorthand for the TLS file
     * settings.
     */
    static List<Recipe> recipes() {
        String round1 = "!encrypt_verify_incoming !encrypt_verify_outgoing";
        String round2 = "!encrypt_verify_incoming";
        String step2 = "ca cert verify_outgoing";
        String hostname = step2 + " verify_server_hostname";
        return List.of(
                new Recipe("first key, round 1", round1, round1, "server", "server"),
                new Recipe("first key, round 2", round2, round1, "server", "server"),
                new Recipe("first key, round 3", "", round2, "rejected", "rejected"),
                new Recipe("HTTPS and RPC TLS, step 1", "ca cert", "", "rejected", "rejected"),
                new Recipe("RPC TLS, step 2", step2, step2, "rejected", "rejected"),
                new Recipe("RPC TLS, step 3", step2 + " verify_incoming_rpc", step2, "rejected", "server"),
                new Recipe("verify_server_hostname", hostname + " verify_incoming_rpc", hostname, "rejected", "client"),
                new Recipe(
                        "auto_encrypt",
                        hostname + " verify_incoming_rpc allow_tls",
                        "ca tls verify_server_hostname",
                        "rejected",
                        "client"));
    }

    @ParameterizedTest
    @MethodSource("recipes")
    void grantsPeersTheAccessReportedInStartupLog(Recipe recipe) throws Exception {
        AgentPorts ports = AgentPorts.free();
        try (AgentProcess server = configure(recipe.server, certificates.agent(), certificates.agentKey())
                        .ports(ports)
                        .start();
                AgentProcess client = configure(recipe.client, certificates.cli(), certificates.cliKey())
                        .with("node_name", "c1")
                        .with("server", false)
                        .without("bootstrap_expect")
                        .with("retry_join", List.of("127.0.0.1:" + ports.gossip()))
                        .start()) {
            await().until(() ->
                    client.client().put("/v1/kv/key", new byte[1], WAIT_TIMEOUT).isOk());

            int port = ports.rpc();
            String plain = access(server, () -> new Socket("127.0.0.1", port));
            assertThat(plain).isEqualTo(recipe.unauthenticated);
            if (recipe.server.contains("cert")) {
                assertThat(access(server, () -> tls(port, null, null))).isEqualTo(recipe.unauthenticated);
                assertThat(access(server, () -> tls(port, certificates.cli(), certificates.cliKey())))
                        .isEqualTo(recipe.clientCertificateOnly);
            }
            assertThat(server.log())
                    .containsPattern(
                            "server RPC port admission: port=%d unauthenticated=%s .* client_certificate_only=%s"
                                    .formatted(port, recipe.unauthenticated, recipe.clientCertificateOnly));
        }
    }

    private static AgentProcess.Builder configure(String settings, Path certificate, Path key) {
        AgentProcess.Builder setup = AgentProcess.agent().with("encrypt", KEY);
        for (String setting : settings.split(" ")) {
            switch (setting) {
                case "" -> {}
                case "ca" -> setup.with("ca_file", certificates.ca().toString());
                case "cert" -> setup.with("cert_file", certificate.toString()).with("key_file", key.toString());
                case "allow_tls", "tls" -> setup.with("auto_encrypt", Map.of(setting, true));
                default -> setup.with(setting.replace("!", ""), !setting.startsWith("!"));
            }
        }
        return setup;
    }

    private static Socket tls(int port, @Nullable Path certificate, @Nullable Path key) throws IOException {
        var files = new TlsFiles(
                TlsFile.of("ca_file", certificates.ca()),
                TlsFile.of("cert_file", certificate),
                TlsFile.of("key_file", key));
        return files.load(TlsFiles.Trust.CA).context().getSocketFactory().createSocket("127.0.0.1", port);
    }

    private static String access(AgentProcess server, Callable<Socket> connect) throws Exception {
        String cluster = Json.tree(server.get("/v1/agent/self").body())
                .at("/Stats/raft/cluster_id")
                .asString();
        if (isAdmitted(connect, RAFT_PROTOCOL, cluster)) {
            return "server";
        }
        return isAdmitted(connect, RPC_PROTOCOL, cluster) ? "client" : "rejected";
    }

    /** Returns whether the server responds to a handshake for the protocol. */
    private static boolean isAdmitted(Callable<Socket> connect, byte protocol, String cluster) throws Exception {
        try (Socket socket = connect.call()) {
            socket.setSoTimeout((int) WAIT_TIMEOUT.toMillis());
            socket.getOutputStream()
                    .write(ByteArrays.of(
                            "RGST".getBytes(UTF_8), (byte) 1, protocol, cluster, "peer", "", FEATURE_LEVEL));
            return socket.getInputStream().read() >= 0;
        } catch (SSLException | SocketException rejected) {
            return false;
        }
    }
}
