package registry.it.haproxy;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.UUID;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.api.parallel.Execution;
import org.junit.jupiter.api.parallel.ExecutionMode;
import registry.api.json.Json;
import registry.it.compatibility.ComparedAgents;
import registry.it.fixture.AgentPorts;
import registry.it.fixture.AgentProcess;
import registry.it.fixture.Launcher;
import registry.it.fixture.Ports;
import registry.testsupport.RequiresPrograms;

/**
 * Verifies "Try registry-haproxy with Consul" in docs/guides/haproxy-setup.md, with two datacenters of a real Consul
 * that enforces ACLs.
 */
@Execution(ExecutionMode.CONCURRENT)
@RequiresPrograms("haproxy")
final class ConsulTrialIT {
    private static final String NODE = "lb1";
    private static final String MANAGEMENT_TOKEN = UUID.randomUUID().toString();

    private final List<EchoBackend> backends = new ArrayList<>();
    private final int publishPort = Ports.free();

    @TempDir
    private Path directory;

    private AgentProcess consul;
    private HaproxyEnvironment site;
    private String policyId;
    private String token;

    @AfterEach
    void stop() throws Exception {
        if (site != null) {
            site.close();
        }
        for (EchoBackend backend : backends) {
            backend.close();
        }
    }

    @Test
    void followsConsulWithTheDocumentedPolicy() throws Exception {
        AgentPorts ports = AgentPorts.free();
        try (AgentProcess local = ComparedAgents.start(server("dc1").ports(ports));
                AgentProcess remote = ComparedAgents.start(
                        server("dc2").with("retry_join_wan", List.of("127.0.0.1:" + ports.wan())))) {
            consul = local;
            createToken();
            int web1 = register(local, "web", "web1");
            int web2 = register(local, "web", "web2");
            int remoteWeb = register(remote, "web", "web3");
            int db1 = register(local, "db", "db1");
            int db2 = register(local, "db", "db2");
            site = HaproxyEnvironment.start(directory, local, each -> configure(each, "backup: dc2"));

            awaitServing("web", web1, web2);
            awaitServing("web-dc2", remoteWeb);
            awaitServing("db", db1);
            awaitStatus("service web: instances=2 up=2");
            assertThat(check().all()).contains("is valid").doesNotContainIgnoringCase("warn");
            await().until(() -> local.get("/v1/kv/registry-haproxy/?keys").isOk());

            register(local, "shop", "shop1", "public");
            await().ignoreExceptions().until(() -> response(publishPort).equals("shop1"));

            // Without the index at which an instance became healthy, the oldest registration wins.
            local.put("/v1/agent/check/fail/service:db1", "");
            awaitServing("db", db2);
            local.put("/v1/agent/check/pass/service:db1", "");
            awaitServing("db", db1);

            local.put("/v1/agent/service/maintenance/web2?enable=true", "");
            awaitStatus("service web: instances=2 up=1 down=0 drained=1");
            local.put("/v1/agent/service/deregister/web2", "");
            local.put("/v1/agent/check/fail/service:web1", "");
            awaitServing("web");
            await().ignoreExceptions().until(() -> response(site.frontendPort()).equals("web3"));

            local.put("/v1/agent/check/warn/service:shop1", "");
            awaitStatus("stale (serving the last known instances)");
            assertThat(response(publishPort)).isEqualTo("shop1");

            // A busy host can cause timeouts.
            assertThat(site.controllerLog().lines())
                    .filteredOn(line -> line.matches(".*(status report|service query|publish rules|skipped).*"))
                    .allMatch(line -> line.matches("(?i).*(timed out|recovered).*"));
            keepsInstancesOnlyIfTheyAreHidden(db1);
            reportsUnsupportedDatacenter();
        }
    }

    /** Consul 1.7 does not say whether ACLs have filtered a response, so both cases have the same empty list. */
    private void keepsInstancesOnlyIfTheyAreHidden(int writer) throws Exception {
        setRules("");
        await().until(() -> site.controllerLog().contains("keeping last known instances: service=db"));
        await().until(() -> site.controllerLog().contains("failed to publish status report"));
        assertThat(site.servingPorts("db")).containsExactly(writer);

        setRules(documentedRules());
        await().until(() -> site.controllerLog().contains("service query recovered: service=db"));
        consul.put("/v1/agent/service/deregister/db2", "");
        consul.put("/v1/agent/service/deregister/db1", "");
        awaitServing("db");
    }

    private void reportsUnsupportedDatacenter() {
        configure(site, "datacenter: any");
        assertThat(check().err()).contains("services.web", "No path to datacenter");
    }

    private static AgentProcess.Builder server(String datacenter) {
        var tokens = Map.of("master", MANAGEMENT_TOKEN, "agent", MANAGEMENT_TOKEN, "replication", MANAGEMENT_TOKEN);
        return AgentProcess.agent()
                .command(Launcher.consul())
                .with("node_name", NODE)
                .with("datacenter", datacenter)
                .with("primary_datacenter", "dc1")
                .with("acl", Map.of("enabled", true, "default_policy", "deny", "tokens", tokens))
                .token(MANAGEMENT_TOKEN);
    }

    private static String documentedRules() throws IOException {
        String guide = Files.readString(Path.of("../docs/guides/haproxy-setup.md"));
        return guide.split("consul acl policy create -name=registry-haproxy -rules='")[1]
                .split("'")[0];
    }

    private void createToken() throws Exception {
        setRules(documentedRules());
        token = consul.putJson("/v1/acl/token", "{\"Policies\": [{\"Name\": \"registry-haproxy\"}]}")
                .path("SecretID")
                .asString();
    }

    private void setRules(String rules) throws Exception {
        String policy = new String(Json.write(Map.of("Name", "registry-haproxy", "Rules", rules)), UTF_8);
        policyId = consul.putJson("/v1/acl/policy" + (policyId == null ? "" : "/" + policyId), policy)
                .path("ID")
                .asString();
    }

    /** Starts and registers an instance with a passing TTL check, and returns its port. */
    private int register(AgentProcess agent, String service, String id, String... tags) throws Exception {
        var backend = new EchoBackend(id, Ports.free());
        backends.add(backend);
        var check = Map.of("TTL", "1h", "Status", "passing");
        agent.put(
                "/v1/agent/service/register",
                Json.write(Map.of("Name", service, "ID", id, "Tags", tags, "Port", backend.port(), "Check", check)));
        return backend.port();
    }

    private void configure(HaproxyEnvironment environment, String webSetting) {
        environment.writeConfig(
                "", """
                token: %s
                wait: 1s
                services:
                  web: {bind: "127.0.0.1:%d", filter: Service.Port != 1, drain: 1h, %s}
                  db: {bind: "127.0.0.1:%d", mode: tcp, single_writer: true}
                frontends:
                  public: {bind: "127.0.0.1:%d"}
                publish:
                  - {tag: public, frontend: public, host: "{name}.example.org"}
                """.formatted(token, environment.frontendPort(), webSetting, Ports.free(), publishPort));
    }

    private static String response(int port) throws IOException {
        try (var client = new EchoClient(EchoClient.Protocol.HTTP1, port, "shop.example.org")) {
            return client.ping();
        }
    }

    private Launcher.Result check() {
        String file = directory.resolve("haproxy.yaml").toString();
        return Launcher.run(List.of(Launcher.registryHaproxy().toString(), "check", "-config", file), Map.of(), "");
    }

    private void awaitServing(String backend, Integer... ports) {
        await().untilAsserted(() ->
                assertThat(site.servingPorts(backend)).as(site::logs).isEqualTo(Set.of(ports)));
    }

    private void awaitStatus(String text) {
        await().untilAsserted(() -> {
            Launcher.Result status = site.status();
            assertThat(status.out()).as(site::logs).contains(text);
            assertThat(status.exit()).as(status.out()).isZero();
        });
    }
}
