package registry.it.lifecycle;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;
import static registry.testsupport.Waits.WAIT_TIMEOUT;

import com.sun.net.httpserver.HttpServer;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.UUID;
import java.util.concurrent.ConcurrentHashMap;
import java.util.stream.Stream;
import org.junit.jupiter.api.Assumptions;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import registry.api.json.Json;
import registry.it.fixture.AgentProcess;
import registry.it.fixture.Certificates;
import registry.it.fixture.Launcher;
import registry.it.fixture.Ports;
import registry.it.fixture.Sandbox;
import registry.testsupport.RequiresPrograms;

/**
 * Tests how an agent interacts with its host: inherited process settings, endpoints that support only TLS 1.0, host
 * names whose address changes, and the order of its own addresses.
 */
final class HostSettingsIT {
    private static final String DEFINITIONS = """
            {"enable_local_script_checks": true, "checks": [
              {"id": "env", "name": "env", "args": ["env"], "interval": "1s"},
              {"id": "old", "name": "old", "http": "https://127.0.0.1:8443/", "tls_skip_verify": true, "interval": "1s"},
              {"id": "moved", "name": "moved", "tcp": "moved.test:8500", "interval": "1s"}]}
            """;

    @TempDir
    private Path directory;

    private static Sandbox openSandbox() {
        try {
            return Sandbox.open();
        } catch (IOException e) {
            return Assumptions.abort(e.getMessage());
        }
    }

    @Test
    void templatesPreferPrimaryAddressFirstInterfaceAndBestDefaultRoute() {
        try (Sandbox sandbox = openSandbox()) {
            Launcher.Result network = sandbox.sh("""
                    set -e
                    ip link add lan0 type veth peer name peer0
                    ip link add lan1 type veth peer name peer1
                    for link in lan0 peer0 lan1 peer1; do ip link set $link up; done
                    ip addr add 10.1.0.50/24 dev lan0
                    ip addr add 10.1.0.100/24 dev lan0
                    ip addr add 10.1.0.2/24 dev lan0 label lan0:vip
                    ip addr add 10.1.0.3/24 dev lan0 label lan0vip
                    ip addr add 10.2.0.50/24 dev lan1
                    # Both lack a carrier, but idle0 is up, like a bridge without containers.
                    ip link add idle0 type veth peer name idle1
                    ip link set idle0 up
                    ip addr add 172.17.0.1/24 dev idle0
                    ip addr add 172.18.0.1/16 dev idle1
                    ip route add 0.0.0.0/1 dev eth0
                    ip route add default via 10.1.0.1 metric 200
                    ip route add default via 10.2.0.1 metric 100
                    """);
            assertThat(network.exit()).as(network.all()).isZero();

            assertThat(Stream.of(
                                    "GetInterfaceIP `lan0`",
                                    "GetAllInterfaces | include `name` `^lan` | attr `address`",
                                    "GetPrivateInterfaces | include `name` `^idle` | attr `address`",
                                    "GetPrivateIP")
                            .map(template -> sandbox.sh("%s setup -server -acl -force -config-dir=%s -bind='{{ %s }}'"
                                    .formatted(Launcher.registry(), directory, template)))
                            .map(result -> result.all().replaceFirst("(?s).*a server at ([\\d.]+)\\..*", "$1")))
                    .containsExactly("10.1.0.50", "10.1.0.50", "172.17.0.1", "10.2.0.50");
        }
    }

    @Test
    void setupPrintsCommandForDirectoriesThatSystemdDoesNotCreate() {
        try (Sandbox sandbox = openSandbox()) {
            Launcher.Result result = sandbox.sh("""
                    set -e
                    rm -rf /etc/consul.d
                    id registry >/dev/null || useradd --system --user-group --no-log-init registry
                    setup='%s setup -server -acl -force'
                    $setup >/tmp/default
                    $setup -data-dir='/tmp/my data' >/tmp/custom
                    grep 'install ' /tmp/custom | sh -e
                    grep -c 'install ' /tmp/default || :
                    stat -c '%%U %%a' '/tmp/my data' '/tmp/my data-snapshots'
                    """.formatted(Launcher.registry()));

            assertThat(result.out().lines()).as(result.all()).containsExactly("0", "registry 700", "registry 700");
        }
    }

    @Test
    @RequiresPrograms({"curl", "jq", "openssl"})
    void checksInheritJavaOptionsAcceptLegacyTlsAndFollowDnsChanges() throws Exception {
        Sandbox sandbox = openSandbox();
        Path file = Files.writeString(directory.resolve("checks.json"), DEFINITIONS);
        Path log = directory.resolve("log");
        sandbox.sh("echo 127.0.0.1 moved.test >/etc/hosts");
        Certificates certificates = Certificates.in(directory);
        Process appliance = sandbox.start(
                "openssl s_server -accept 8443 -tls1 -cipher ALL:@SECLEVEL=0 -www -cert %s -key %s"
                        .formatted(certificates.agent(), certificates.agentKey()),
                directory.resolve("appliance"));
        Process agent = sandbox.start(
                "env -u LC_ALL LANG=de_DE.UTF-8 LANGUAGE=de JAVA_TOOL_OPTIONS=-XX:NoSuchFlag %s agent -dev -config-file %s"
                        .formatted(Launcher.registry(), file),
                log);
        try (sandbox) {
            await().untilAsserted(() -> {
                assertThat(checks(sandbox, ".env.Output").lines())
                        .as(Files.readString(log))
                        .contains("JAVA_TOOL_OPTIONS=-XX:NoSuchFlag")
                        .contains("LANG=de_DE.UTF-8", "LANGUAGE=de")
                        .noneMatch(line -> line.matches("(MALLOC_ARENA_MAX|PWD|LC_ALL)=.*"));
                assertThat(checks(sandbox, ".moved.Status")).isEqualTo("passing");
                assertThat(checks(sandbox, ".old.Status")).isEqualTo("passing");
            });
            await().untilAsserted(() -> assertThat(log).content().contains("data_dir=none"));

            sandbox.sh("echo 127.0.0.9 moved.test >/etc/hosts");
            // This timeout is shorter than the JVM's default DNS cache TTL of 30 seconds, so the
            // test fails if the agent uses that default.
            await().atMost(Duration.ofSeconds(20))
                    .until(() -> checks(sandbox, ".moved.Status").equals("critical"));
        } finally {
            agent.destroyForcibly().waitFor();
            appliance.destroyForcibly().waitFor();
        }
    }

    /**
     * The launcher enables TLS 1.0 for health checks. That must not weaken the JWKS download. The server returns an
     * HTML page, so a successful download ends with a parse error.
     */
    @ParameterizedTest
    @CsvSource({
        "tls1,   false, true,  SSLHandshakeException",
        "tls1_2, false, true,  ParseException",
        "tls1_2, true,  false, ParseException",
        "tls1_2, false, false, SSLHandshakeException"
    })
    @RequiresPrograms("openssl")
    void jwksDownloadRequiresTls12AndTrustedCa(String protocol, boolean hostHasCa, boolean methodHasCa, String error)
            throws Exception {
        Certificates certificates = Certificates.in(directory);
        int port = Ports.free();
        Process provider = startTlsServer(certificates, port, "-www -" + protocol);
        try (AgentProcess agent = agentWithAcls()
                .environment("SSL_CERT_FILE", hostHasCa ? certificates.ca().toString() : "")
                .start()) {
            String url = "https://127.0.0.1:" + port + "/";
            String ca = methodHasCa ? Files.readString(certificates.ca()) : "";
            assertThat(jwksFailure(agent, url, ca)).contains(error);
            if (hostHasCa) {
                // JWKSCACert replaces the host's CAs. This certificate has not signed the server's.
                String other = Files.readString(certificates.cli());
                assertThat(jwksFailure(agent, url, other)).contains("SSLHandshakeException");
            }
        } finally {
            provider.destroyForcibly().waitFor();
        }
    }

    /** The addresses are multicast addresses, to which a direct TCP connection fails without a packet. */
    @Test
    void jwksDownloadUsesProxyUnlessExemptAndFollowsNoRedirect() throws Exception {
        HttpServer proxy = HttpServer.create(new InetSocketAddress("127.0.0.1", 0), 0);
        Set<String> requested = ConcurrentHashMap.newKeySet();
        proxy.createContext("/", exchange -> {
            requested.add(exchange.getRequestURI().toString());
            exchange.getResponseHeaders().add("Location", "/moved");
            exchange.sendResponseHeaders(302, -1);
            exchange.close();
        });
        proxy.start();
        try (AgentProcess agent = agentWithAcls()
                .environment("HTTP_PROXY", "127.0.0.1:" + proxy.getAddress().getPort())
                .environment("NO_PROXY", "224.0.0.2")
                .start()) {
            assertThat(jwksFailure(agent, "http://224.0.0.1/keys", "")).contains("status 302");
            assertThat(jwksFailure(agent, "http://224.0.0.2/keys", "")).contains("ConnectException");
            assertThat(requested).containsExactly("http://224.0.0.1/keys");
        } finally {
            proxy.stop(0);
        }
    }

    /** The server reverses each line of a request, which makes an invalid response. */
    @ParameterizedTest
    @CsvSource({"tls1, protocol_version", "tls1_2, 1.1/PTTH"})
    @RequiresPrograms("openssl")
    void cloudLookupRequiresTls12(String protocol, String error) throws Exception {
        Certificates certificates = Certificates.in(directory);
        int port = Ports.free();
        String entry = "provider=aws tag_key=role region=r access_key_id=KEY secret_access_key=SECRET "
                + "endpoint=https://127.0.0.1:"
                + port;
        List<String> command = List.of(
                Launcher.registry().toString(),
                "validate",
                "-from-consul",
                "-bind=127.0.0.1",
                "-data-dir=" + directory.resolve("data"),
                "-retry-join=" + entry);
        Process api = startTlsServer(certificates, port, "-rev -" + protocol);
        try {
            var environment = Map.of("SSL_CERT_FILE", certificates.ca().toString());
            assertThat(Launcher.run(command, environment, "").all()).contains(error);
        } finally {
            api.destroyForcibly().waitFor();
        }
    }

    private static AgentProcess.Builder agentWithAcls() {
        return AgentProcess.agent()
                .denyByDefault("initial_management", UUID.randomUUID().toString());
    }

    private static Process startTlsServer(Certificates certificates, int port, String options) throws IOException {
        String command = "openssl s_server -accept 127.0.0.1:%d %s -cipher ALL:@SECLEVEL=0 -cert %s -key %s"
                .formatted(port, options, certificates.agent(), certificates.agentKey());
        Process server = new ProcessBuilder(command.split(" ")).start();
        assertThat(server.inputReader().lines().anyMatch("ACCEPT"::equals)).isTrue();
        return server;
    }

    /** Creates an auth method, and returns the log line that says why its keys were not loaded. */
    private static String jwksFailure(AgentProcess agent, String url, String ca) throws Exception {
        String name = UUID.randomUUID().toString();
        var config = Map.of("JWKSURL", url, "JWKSCACert", ca);
        byte[] method = Json.write(Map.of("Name", name, "Type", "jwt", "Config", config));
        assertThat(agent.client()
                        .put("/v1/acl/auth-method", method, WAIT_TIMEOUT)
                        .isOk())
                .isTrue();

        // The header is {"alg":"RS256"}. The login fetches the keys to check the signature.
        String jwt = "eyJhbGciOiJSUzI1NiJ9.e30.c2ln";
        byte[] login = Json.write(Map.of("AuthMethod", name, "BearerToken", jwt));
        agent.client().send("POST", "/v1/acl/login", login, WAIT_TIMEOUT);

        String failure = "failed to fetch JWKS: auth_method=" + name;
        await().until(() -> agent.log().contains(failure));
        return agent.log()
                .lines()
                .filter(line -> line.contains(failure))
                .findFirst()
                .orElseThrow();
    }

    /**
     * A script that writes its own environment variables, resource limits and signal masks to a file. It omits the
     * variables that the shell itself sets, such as {@code PWD}.
     */
    private static final String PROBE = """
            #!/bin/sh
            { env | grep -Ev '^(_|PWD|OLDPWD|SHLVL)=' | sort
              ulimit -Sa; nice; cat /proc/self/oom_score_adj; grep -E '^Sig(Blk|Ign)' /proc/self/status; } >"$1.new"
            mv "$1.new" "$1"
            """;

    @Test
    void scriptChecksInheritSettingsOfParentProcess() throws Exception {
        Path probe = script("probe", PROBE);
        Path consul = Files.createSymbolicLink(directory.resolve("consul"), Launcher.registry());
        Path wrapper = script(
                "starter",
                // Run the probe once to record the expected settings. Script checks get the default handling of SIGHUP
                // and SIGINT even if the agent was started under nohup, so reset both signals for this run too. They do
                // not get the agent's JVM options.
                "#!/bin/sh\nulimit -Sn 1000; env --default-signal=HUP,INT -u REGISTRY_JAVA_OPTS %s %s/wanted\nexec %s \"$@\"\n"
                        .formatted(probe, directory, consul));
        var check = Map.of("name", "c", "interval", "1s", "args", List.of("" + probe, directory + "/got"));
        try (AgentProcess agent = AgentProcess.agent()
                .command(wrapper)
                .environment("REGISTRY_JAVA_OPTS", "-Xms32m")
                .with("enable_local_script_checks", true)
                .with("check", check)
                .with("log_json", true)
                .start()) {
            Path actual = directory.resolve("got");
            await().until(() -> Files.exists(actual));
            assertThat(actual).hasSameTextualContentAs(directory.resolve("wanted"));
            Path process = Path.of("/proc/" + agent.pid());
            assertThat(process.resolve("comm")).hasContent("consul");
            assertThat(Files.readString(process.resolve("cmdline"))).startsWith(consul + "\0agent\0-config-file\0");
            assertThat(agent.log().lines()).isNotEmpty().allMatch(line -> line.startsWith("{\"@"));
        }
    }

    private Path script(String name, String text) throws IOException {
        Path file = Files.writeString(directory.resolve(name), text);
        assertThat(file.toFile().setExecutable(true)).isTrue();
        return file;
    }

    private static String checks(Sandbox sandbox, String path) {
        String command = "curl -s http://127.0.0.1:8500/v1/agent/checks | jq -r " + path;
        return sandbox.sh(command).out().strip();
    }
}
