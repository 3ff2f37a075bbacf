package registry.it.lifecycle;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import com.sun.net.httpserver.HttpServer;
import java.net.DatagramSocket;
import java.net.InetSocketAddress;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.KeyPair;
import java.security.KeyPairGenerator;
import java.security.Signature;
import java.security.interfaces.RSAPublicKey;
import java.time.Duration;
import java.time.Instant;
import java.util.Base64;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import registry.api.json.Json;
import registry.it.fixture.AgentProcess;
import registry.it.fixture.Certificates;
import registry.it.fixture.Launcher;
import registry.it.fixture.Ports;
import tools.jackson.databind.JsonNode;

/** Tests what the launcher and the JVM provide: signals, orphans, the heap size, name lookups and cryptography. */
final class RuntimeIT {
    @TempDir
    private Path directory;

    @Test
    void lockPassesJvmOptionsToItsCommandAndSurvivesUnusedSignals() throws Exception {
        Path script = Files.writeString(
                directory.resolve("job"), "kill -QUIT $PPID; kill -USR2 $PPID; echo \"$@\" >\"$0.out\"");
        String options = "-Xmx1g -Dkey=value -XX:+UseG1GC -cp job.jar";
        try (AgentProcess agent = AgentProcess.agent().start()) {
            Launcher.Result result = agent.cli(("lock -shell=false job sh " + script + " " + options).split(" "));
            assertThat(result.exit()).as(result.all()).isZero();
            assertThat(directory.resolve("job.out")).hasContent(options);
        }
    }

    @Test
    void agentSurvivesSignalsDuringStartup() throws Exception {
        try (AgentProcess agent = AgentProcess.agent().prepare()) {
            agent.spawn();
            Path executable = Path.of("/proc/" + agent.pid() + "/exe");
            await().pollInterval(Duration.ofMillis(1))
                    .until(() -> executable.toRealPath().endsWith("java"));
            await().pollInterval(Duration.ofMillis(1))
                    .failFast(() -> !agent.isAlive())
                    .until(() -> {
                        agent.signal("HUP");
                        agent.signal("USR1");
                        return agent.isReady();
                    });
        }
    }

    @Test
    void reapsOrphansOfScriptChecksAsPid1() throws Exception {
        assumeTrue(isRoot(), "PID namespaces need root");
        String script = """
                orphan=$(sleep 0.1 >/dev/null 2>&1 & echo $!)
                while [ -e /proc/$orphan ]; do sleep 0.01; done; echo reaped
                """;
        var check = Map.of("name", "c", "interval", "1s", "args", List.of("sh", "-c", script));
        var unshare = List.of("unshare", "--pid", "--fork", "--kill-child", "--mount-proc");
        try (AgentProcess agent =
                AgentProcess.agent().commandPrefix(unshare).with("check", check).start()) {
            await().until(() -> check(agent, "c").path("Output").asString().equals("reaped\n"));
        }
    }

    @ParameterizedTest
    @CsvSource({"'', 400", "300m, 300"})
    void heapIsHalfOfTheContainersMemoryUnlessOverridden(String heap, long mebibytes) throws Exception {
        assumeTrue(isRoot(), "cgroups need root");
        Path version1 = Path.of("/sys/fs/cgroup/memory");
        boolean isVersion1 = Files.isDirectory(version1);
        Path cgroup = Files.createTempDirectory(isVersion1 ? version1 : version1.getParent(), "registry");
        Files.writeString(cgroup.resolve(isVersion1 ? "memory.limit_in_bytes" : "memory.max"), "800M");
        var enter = List.of("sh", "-c", "echo $$ >$0/cgroup.procs && exec \"$@\"", "" + cgroup);
        try (AgentProcess agent = AgentProcess.agent()
                .commandPrefix(enter)
                .environment("REGISTRY_HEAP", heap)
                .start()) {
            assertThat(agent.getJson("/v1/agent/metrics").path("Gauges"))
                    .filteredOn(gauge -> gauge.path("Name").asString().endsWith("heap_max_bytes"))
                    .singleElement()
                    .satisfies(gauge ->
                            assertThat(gauge.path("Value").asLong() >> 20).isBetween(mebibytes - 8, mebibytes));
        } finally {
            Files.delete(cgroup);
        }
    }

    /** Without {@code SystemResolver}, the lookup of the host's name would outlast the test. */
    @Test
    void startsWhileNameServersAreSilent() throws Exception {
        assumeTrue(isRoot(), "mounts need root");
        String nameServer = "127.53.0.1";
        Path config = Files.writeString(
                directory.resolve("resolv.conf"),
                ("nameserver " + nameServer + "\n").repeat(3) + "options timeout:30 attempts:5\n");
        String script = "hostname unlisted && mount --bind $0 /etc/resolv.conf && exec \"$@\"";
        var unshare = List.of("unshare", "--mount", "--uts", "sh", "-c", script, "" + config);
        try (var _ = new DatagramSocket(new InetSocketAddress(nameServer, 53));
                AgentProcess agent = AgentProcess.agent().commandPrefix(unshare).start()) {
            assertThat(agent.put("/v1/kv/key", "value")).contains("true");
        }
    }

    @Test
    void rejectsInvalidHeapSize() {
        var command = List.of(Launcher.registry().toString(), "agent", "-dev");
        Launcher.Result result = Launcher.run(command, Map.of("REGISTRY_HEAP", "2GB"), "");
        assertThat(result.exit()).isEqualTo(1);
        assertThat(result.err()).contains("2GB");
    }

    @ParameterizedTest
    @CsvSource({"true, passing", "false, critical"})
    void tlsChecksTrustOnlyTheCasOfTheHost(boolean isInstalled, String status) throws Exception {
        assumeTrue(isRoot(), "mounts need root");
        Certificates certificates = Certificates.in(directory);
        int port = Ports.free();
        String install = "mount --bind $0 /etc/ssl/certs/ca-certificates.crt && exec \"$@\"";
        String checks = """
                checks = [
                  {name = "http", http = "https://TARGET/v1/status/leader", interval = "1s"},
                  {name = "h2ping", h2ping = "TARGET", interval = "1s"},
                  {name = "tcp", tcp = "TARGET", tcp_use_tls = true, interval = "1s"},
                  {name = "grpc", grpc = "TARGET", grpc_use_tls = true, interval = "1s"},
                  {name = "udp", udp = "TARGET", interval = "1s"},
                  {name = "docker", docker_container_id = "none", args = ["true"], interval = "1s"},
                ]
                """;
        AgentProcess.Builder checker = AgentProcess.agent()
                .environment("SSL_CERT_FILE", "")
                .environment("SSL_CERT_DIR", "")
                .arguments("-hcl", checks.replace("TARGET", "localhost:" + port));
        if (isInstalled) {
            checker.commandPrefix(List.of("unshare", "--mount", "sh", "-c", install, "" + certificates.ca()));
        }
        try (AgentProcess _ = certificates
                        .addTo(AgentProcess.agent())
                        .with("verify_incoming_https", false)
                        .httpsPort(port)
                        .start();
                AgentProcess agent = checker.start()) {
            await().untilAsserted(() -> {
                // The last three checks have no server. They only have to run.
                assertThat(agent.getJson("/v1/agent/checks").findValuesAsString("Output"))
                        .hasSize(6)
                        .doesNotContain("");
                for (String name : List.of("http", "h2ping", "tcp")) {
                    JsonNode check = check(agent, name);
                    assertThat(check.path("Status").asString()).as("%s", check).isEqualTo(status);
                }
            });
            assertThat(agent.log()).doesNotContain("[ERROR]");
        }
    }

    /** The JDK tolerates a noncritical extension that it cannot parse. */
    @Test
    void servesAndChecksCertificateWithIrregularExtensions() throws Exception {
        String script = """
                cd "$0" && openssl req -x509 -newkey rsa:2048 -nodes -keyout key.pem -out cert.pem \
                  -subj /CN=localhost -addext subjectAltName=DNS:localhost \
                  -addext 'crlDistributionPoints=URI:http://pki.example/Issuing CA.crl' \
                  -addext 'authorityInfoAccess=caIssuers;URI:file://\\\\pki\\ca.crt' \
                  -addext 'issuerAltName=otherName:2.5.29.20;UTF8:x' -addext freshestCRL=DER:0101
                """;
        Launcher.Result result = Launcher.run(List.of("sh", "-c", script, "" + directory), Map.of(), "");
        assertThat(result.exit()).as(result.all()).isZero();
        int port = Ports.free();
        String url = "https://localhost:" + port + "/v1/status/leader";
        try (AgentProcess agent = AgentProcess.agent()
                .environment("SSL_CERT_FILE", directory + "/cert.pem")
                .with("cert_file", directory + "/cert.pem")
                .with("key_file", directory + "/key.pem")
                .with("check", Map.of("name", "c", "interval", "1s", "http", url))
                .httpsPort(port)
                .start()) {
            await().until(
                            () -> check(agent, "c"),
                            check -> check.path("Status").asString().equals("passing"));
        }
    }

    /** An RSA key comes from a JWKS URL, and the other keys from the auth method. */
    @ParameterizedTest
    @CsvSource({"RS256, RSA, 2048, SHA256withRSA", "ES256, EC, 256, SHA256withECDSAinP1363Format"})
    void logsInWithJwt(String algorithm, String keyType, int bits, String signatureType) throws Exception {
        var generator = KeyPairGenerator.getInstance(keyType);
        generator.initialize(bits);
        KeyPair keys = generator.generateKeyPair();
        long now = Instant.now().getEpochSecond();
        var claims = Map.of("iat", now, "exp", now + 3600, "team", Map.of("ids", List.of(1, "a")));
        String signed = base64(Json.write(Map.of("alg", algorithm))) + "." + base64(Json.write(claims));
        var signature = Signature.getInstance(signatureType);
        signature.initSign(keys.getPrivate());
        signature.update(signed.getBytes(UTF_8));
        String jwt = signed + "." + base64(signature.sign());

        HttpServer provider = HttpServer.create(new InetSocketAddress("127.0.0.1", 0), 0);
        provider.start();
        try (AgentProcess agent = AgentProcess.agent()
                .denyByDefault("initial_management", UUID.randomUUID().toString())
                .start()) {
            agent.put("/v1/acl/auth-method", """
                    {"Name": "ci", "Type": "jwt", "Config": {"JWTSupportedAlgs": ["%s"], %s}}
                    """.formatted(algorithm, publish(keys, provider)));
            agent.put(
                    "/v1/acl/binding-rule",
                    "{\"AuthMethod\": \"ci\", \"BindType\": \"service\", \"BindName\": \"web\"}");
            String login = "{\"AuthMethod\": \"ci\", \"BearerToken\": \"" + jwt + "\"}";
            assertThat(agent.send("POST", "/v1/acl/login", login).text()).contains("\"ServiceName\":\"web\"");
        } finally {
            provider.stop(0);
        }
    }

    /** Returns the field of an auth method's configuration that provides the public key. */
    private static String publish(KeyPair keys, HttpServer provider) {
        if (!(keys.getPublic() instanceof RSAPublicKey rsa)) {
            return "\"JWTValidationPubKeys\": [\"-----BEGIN PUBLIC KEY-----\\n%s\\n-----END PUBLIC KEY-----\"]"
                    .formatted(
                            Base64.getEncoder().encodeToString(keys.getPublic().getEncoded()));
        }
        var key = Map.of("kty", "RSA", "e", "AQAB", "n", base64(rsa.getModulus().toByteArray()));
        provider.createContext("/", exchange -> {
            try (exchange) {
                exchange.sendResponseHeaders(200, 0);
                exchange.getResponseBody().write(Json.write(Map.of("keys", List.of(key))));
            }
        });
        return "\"JWKSURL\": \"http://127.0.0.1:" + provider.getAddress().getPort() + "/\"";
    }

    private static String base64(byte[] bytes) {
        return Base64.getUrlEncoder().withoutPadding().encodeToString(bytes);
    }

    private static JsonNode check(AgentProcess agent, String name) throws Exception {
        return agent.getJson("/v1/agent/checks").path(name);
    }

    private static boolean isRoot() {
        return System.getProperty("user.name").equals("root");
    }
}
