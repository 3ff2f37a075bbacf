package registry.it.security;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;
import static registry.testsupport.Waits.WAIT_TIMEOUT;

import java.io.IOException;
import java.net.InetSocketAddress;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.xbill.DNS.DClass;
import org.xbill.DNS.Message;
import org.xbill.DNS.Name;
import org.xbill.DNS.Rcode;
import org.xbill.DNS.Record;
import org.xbill.DNS.SimpleResolver;
import org.xbill.DNS.Type;
import registry.api.json.Json;
import registry.common.client.RegistryClient;
import registry.it.fixture.AgentPorts;
import registry.it.fixture.AgentProcess;
import registry.it.fixture.Launcher;

/**
 * Tests which ACL token the watches in an agent's configuration use. Each token can read only the key with its name, so
 * the input of a handler identifies the token.
 */
final class WatchTokenIT {
    private final AgentPorts ports = AgentPorts.free();

    @TempDir
    private Path directory;

    @Test
    void onlyWatchesWithoutTokenUseTokenFromEnvironment() throws Exception {
        Path file = directory.resolve("token");
        try (AgentProcess agent = builder()
                .environment("CONSUL_HTTP_TOKEN", secret("variable"))
                .environment("CONSUL_HTTP_TOKEN_FILE", file.toString())
                .start()) {
            createTokens(agent, "own", "variable", "file", "default");
            agent.reconfigure("watches", List.of(watch("a", ""), watch("b", ""), watch("c", secret("own"))));
            reload(agent);
            awaitCalls("a", "variable");
            awaitCalls("c", "own");
            await().untilAsserted(() -> assertThat(agent.log()).containsOnlyOnce("CONSUL_HTTP_TOKEN_FILE"));
            assertAnonymousRequestsAreDenied(agent);

            Files.writeString(file, secret("file") + "\n");
            reload(agent);
            awaitCalls("a", "variable", "file");
            assertAnonymousRequestsAreDenied(agent);

            // Neither the loss of the file nor a default token changes the token of a watch.
            Files.writeString(file, "");
            reload(agent);
            Files.delete(file);
            setDefaultToken(agent);
            agent.put("/v1/kv/tokens/file", "changed");
            awaitCalls("a", "variable", "file", "file");
            awaitCalls("c", "own");
            assertThat(dnsStatus()).isEqualTo(Rcode.NOERROR);
            assertThat(agent.log()).doesNotContain(secret("variable"), secret("file"));
        }
    }

    @Test
    void watchUsesDefaultTokenAfterSetupFromUpgradeGuide() throws Exception {
        Path packaged = Path.of("../deploy/packages/agent/etc/default/registry");
        Path defaults = Files.writeString(directory.resolve("registry"), readWithLocalPaths(packaged));
        String guide = readWithLocalPaths(Path.of("../docs/guides/upgrade.md"));
        int start = guide.indexOf("read -rsp");
        String commands = guide.substring(start, guide.indexOf("```", start));
        Launcher.Result setup = Launcher.run(List.of("bash", "-c", commands), Map.of(), secret("upgrade") + "\n");
        assertThat(setup.exit()).as(setup.all()).isZero();
        assertThat(defaults).content().contains("\nREGISTRY_UPGRADE_TOKEN_FILE=" + directory);

        try (AgentProcess agent = builder()
                .commandPrefix(List.of("sh", "-ac", ". \"$0\"; exec \"$@\"", defaults.toString()))
                .start()) {
            createTokens(agent, "upgrade", "default");
            agent.reconfigure("watches", List.of(watch("a", "")));
            setDefaultToken(agent);

            awaitCalls("a", "default");
            assertThat(agent.log()).doesNotContain("TOKEN_FILE");
        }
    }

    private String readWithLocalPaths(Path file) throws IOException {
        return Files.readString(file).replaceAll("/root/|/etc/default/", directory + "/");
    }

    private AgentProcess.Builder builder() {
        return AgentProcess.agent().ports(ports).denyByDefault("initial_management", secret("root"));
    }

    private static String secret(String name) {
        return UUID.nameUUIDFromBytes(name.getBytes(UTF_8)).toString();
    }

    private static void createTokens(AgentProcess agent, String... names) throws Exception {
        for (String name : names) {
            String rules = "key \"tokens/%s\" { policy = \"read\" } node \"n1\" { policy = \"read\" }".formatted(name);
            var token = Map.of("SecretID", secret(name), "Policies", List.of(Map.of("Name", name)));
            agent.put("/v1/acl/policy", Json.write(Map.of("Name", name, "Rules", rules)));
            agent.put("/v1/acl/token", Json.write(token));
            agent.put("/v1/kv/tokens/" + name, "value");
        }
    }

    private static void setDefaultToken(AgentProcess agent) throws Exception {
        var tokens = Map.of("initial_management", secret("root"), "default", secret("default"));
        agent.reconfigure("acl", Map.of("enabled", true, "default_policy", "deny", "tokens", tokens));
        reload(agent);
    }

    private static void reload(AgentProcess agent) throws Exception {
        agent.put("/v1/agent/reload", "");
    }

    private Map<String, String> watch(String name, String token) throws IOException {
        Path calls = Files.createFile(directory.resolve(name));
        var watch = new HashMap<>(Map.of("type", "keyprefix", "prefix", "tokens/", "handler", "cat >>" + calls));
        if (!token.isEmpty()) {
            watch.put("token", token);
        }
        return watch;
    }

    private void awaitCalls(String watch, String... tokens) throws IOException {
        Path calls = directory.resolve(watch);
        await().until(() -> Files.readAllLines(calls).size() >= tokens.length);
        assertThat(Files.readAllLines(calls))
                .map(line -> Json.tree(line.getBytes(UTF_8)).findValuesAsString("Key"))
                .isEqualTo(
                        Stream.of(tokens).map(name -> List.of("tokens/" + name)).toList());
    }

    private void assertAnonymousRequestsAreDenied(AgentProcess agent) throws Exception {
        try (var anonymous = new RegistryClient(agent.client().agent(), (String) null)) {
            for (String path : List.of("/v1/kv/tokens/variable", "/v1/kv/tokens/file")) {
                assertThat(anonymous.get(path, WAIT_TIMEOUT).status()).isEqualTo(403);
            }
        }
        assertThat(dnsStatus()).isEqualTo(Rcode.NXDOMAIN);
    }

    private int dnsStatus() throws IOException {
        var resolver = new SimpleResolver(new InetSocketAddress("127.0.0.1", ports.dns()));
        resolver.setTimeout(WAIT_TIMEOUT);
        Record question = Record.newRecord(Name.fromString("n1.node.consul."), Type.A, DClass.IN);
        return resolver.send(Message.newQuery(question)).getRcode();
    }
}
