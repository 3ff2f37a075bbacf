package registry.it.haproxy;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatIOException;
import static org.awaitility.Awaitility.await;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import registry.it.fixture.AgentProcess;
import registry.it.fixture.Launcher;
import registry.it.fixture.Ports;
import registry.it.haproxy.EchoClient.Protocol;
import registry.testsupport.RequiresPrograms;

/** Follows the guide for a primary that is named in a KV key, with its script and configuration. */
@RequiresPrograms("haproxy")
final class KvPrimaryIT {
    private static final String KEY = "/v1/kv/mysql/master/shop";

    @TempDir
    private Path directory;

    @AutoClose
    private final EchoBackend first = new EchoBackend("first", Ports.free());

    @AutoClose
    private final EchoBackend second = new EchoBackend("second", Ports.free());

    KvPrimaryIT() throws IOException {}

    private static String block(String language) throws IOException {
        return Files.readString(Path.of("../docs/guides/haproxy-databases.md"))
                .split("## Route to a primary that is named in a KV key", 2)[1]
                .replaceFirst("(?s).*?```" + language + "\n(.*?)```.*", "$1");
    }

    @Test
    void haproxyFollowsTheKey() throws Exception {
        Path script = directory.resolve("register-primary");
        Path watches = directory.resolve("watches.hcl");
        Files.writeString(watches, block("hcl").replace("/usr/local/bin", directory.toString()));
        String services = block("yaml");
        try (AgentProcess agent =
                AgentProcess.agent().arguments("-config-file=" + watches).prepare()) {
            String environment = "set -eu\nexport CONSUL_HTTP_ADDR=%s PATH=%s:$PATH"
                    .formatted(agent.http(), Launcher.registry().getParent());
            Files.writeString(script, block("sh example").replace("set -eu", environment));
            assertThat(script.toFile().setExecutable(true)).isTrue();
            agent.restart();
            try (HaproxyEnvironment site = HaproxyEnvironment.start(
                    directory,
                    agent,
                    each -> each.writeConfig("", services.replace("3306", "" + each.frontendPort())))) {
                site.put(agent, KEY, "127.0.0.1:" + first.port());
                awaitPrimary(site, first);
                try (var client = new EchoClient(Protocol.TCP, site.frontendPort(), "")) {
                    assertThat(client.ping()).isEqualTo(first.name());
                    site.put(agent, KEY, "localhost:" + second.port());
                    awaitPrimary(site, second);
                    assertThatIOException().isThrownBy(client::ping);
                }
                assertThat(agent.cli("kv", "delete", "mysql/master/shop").exit())
                        .isZero();
                HaproxyEnvironment.await(() -> site.report().contains("\"problem\": \"shop-primary: no writer"));
            }
        }
    }

    private static void awaitPrimary(HaproxyEnvironment site, EchoBackend primary) {
        await().ignoreExceptions().until(() -> {
            try (var client = new EchoClient(Protocol.TCP, site.frontendPort(), "")) {
                return client.ping().equals(primary.name());
            }
        });
    }
}
