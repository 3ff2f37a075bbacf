package registry.it.guides;

import static org.assertj.core.api.Assertions.assertThat;
import static registry.it.guides.GuideSite.eventually;
import static registry.it.guides.OperatedSite.find;

import java.nio.file.Files;
import java.time.Duration;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;
import registry.it.fixture.Cluster;
import registry.it.fixture.Node;
import registry.it.fixture.NodeLogs;
import registry.testsupport.RequiresPrograms;

/**
 * Follows the guide that enables ACLs, and then registers a service on the secured cluster. The client agent has the
 * default {@code leave_on_terminate}, so a step that restarted it would deregister its service and release its lock.
 */
@ExtendWith(NodeLogs.class)
@RequiresPrograms({"curl", "dig"})
final class EnableAclsGuideIT {
    private static final String GUIDE = "enable-acls.md";
    private static final String WARN = "1. Enable ACLs in warn mode";
    private static final String BOOTSTRAP = "2. Create the management token";
    private static final String SERVICES = "3. Give each service a token";
    private static final String DNS = "4. Give DNS a token";
    private static final String CLIENTS = "5. Give the other clients tokens";
    private static final String DENY = "6. Deny requests by default";
    private static final String VERIFY = "Verify the result";
    private static final String SECRET_ID = "(?m)^([0-9a-f-]{36})$";
    private static final Duration CLI_POLL_INTERVAL = Duration.ofSeconds(1);

    private final GuideOperator operator = new GuideOperator(_ -> {});
    private String managementToken = "";

    @Test
    void everyProcedureHasATest() throws Exception {
        assertThat(GuideOperator.blocksByHeading(GUIDE))
                .containsOnlyKeys(WARN, BOOTSTRAP, SERVICES, DNS, CLIENTS, DENY, VERIFY);
    }

    @Test
    void dnsGuideSetsTheTokenWithTheSameCommands() throws Exception {
        assertThat(GuideOperator.blocksByHeading("dns-forwarding.md"))
                .containsValue(GuideOperator.blocksByHeading(GUIDE).get(DNS));
    }

    @Test
    void servicesAndLocksSurviveEveryStep() throws Exception {
        try (var application = new WebApplication();
                Cluster cluster = Cluster.of(3)
                        .clients(1)
                        .onLoopback()
                        .with("encrypt", GuideSite.GOSSIP_KEY)
                        .prepare()) {
            Node shell = cluster.node("s1");
            Node host = cluster.node("c1");
            start(cluster, host, application);
            operator.fillIn("web1", host.name());
            eventually().until(() -> isPassing(shell));
            String session = host.putJson("/v1/session/create", "{}").path("ID").asString();
            assertThat(host.put("/v1/kv/app/lock?acquire=" + session, "")).isEqualTo("true");
            String before = serviceAndLock(shell);
            assertThat(before).contains("\"Service\":\"web\"", session);

            enableWarnMode(cluster);
            createTokens(shell, host);
            denyByDefault(cluster);

            assertThat(serviceAndLock(shell)).as("the service and the lock").isEqualTo(before);
            try (var verify = operator.follow(GUIDE, VERIFY)) {
                assertThat(verify.run(host, "curl")).contains("403 Forbidden");
                awaitOutput(shell, verify.block("registry status"), "Cluster is healthy");
            }
            assertHealthReachesCatalog(shell, application);
            assertOnlyDnsReadsCatalogUntilAnonymousTokenIsWidened(shell, host);
            registerServiceWithItsOwnToken(shell, host, application);
        }
    }

    private void start(Cluster cluster, Node host, WebApplication application) throws Exception {
        for (Node node : cluster.nodes()) {
            node.agent().arguments("-config-dir", operator.localize(node, "/etc/consul.d"));
        }
        Files.writeString(
                OperatedSite.configFile(host, "web.hcl"),
                "service { name = \"web\", check { http = \"http://%s/\", interval = \"1s\" } }"
                        .formatted(application.address()));
        cluster.restart(cluster.nodes());
        GuideSite.awaitVoters(host, 3);
    }

    private void enableWarnMode(Cluster cluster) throws Exception {
        try (var warn = operator.follow(GUIDE, WARN)) {
            for (Node server : cluster.servers()) {
                warn.run(server, "systemctl restart");
                awaitHealthyServers(server, warn);
            }
        }
    }

    private void createTokens(Node shell, Node host) throws Exception {
        try (var bootstrap = operator.follow(GUIDE, BOOTSTRAP);
                var services = operator.follow(GUIDE, SERVICES);
                var dns = operator.follow(GUIDE, DNS)) {
            managementToken = find(bootstrap.run(shell, "acl bootstrap"), SECRET_ID);
            for (GuideOperator.Procedure step : List.of(services, dns)) {
                paste(find(step.run(shell, "token create"), SECRET_ID), host, step.block("read -rsp"));
            }
        }
        var clients = operator.follow(GUIDE, CLIENTS);
        host.put("/v1/kv/app/config", "written without a token");
        assertThat(clients.run(host, "acl denials")).containsPattern("anonymous +key \"app/config\"");
        String token = find(clients.run(shell, "policy create"), SECRET_ID);
        assertThat(host.sendAs(token, "PUT", "/v1/kv/app/config", "").isOk()).isTrue();
    }

    private void denyByDefault(Cluster cluster) throws Exception {
        try (var deny = operator.follow(GUIDE, DENY)) {
            for (Node node : cluster.nodes()) {
                deny.run(node, "acl.hcl");
            }
            for (Node server : cluster.servers()) {
                deny.run(server, "systemctl restart");
                awaitHealthyServers(server, operator.follow(GUIDE, WARN));
            }
        }
    }

    private void assertOnlyDnsReadsCatalogUntilAnonymousTokenIsWidened(Node shell, Node host) throws Exception {
        awaitOutput(host, "dig @%s -p 8600 +short web.service.consul".formatted(host.address()), host.address());
        assertThat(host.getJson("/v1/health/service/web")).isEmpty();
        operator.follow(GUIDE, CLIENTS).run(shell, "-id=anonymous");
        eventually().until(() -> !host.getJson("/v1/health/service/web").isEmpty());
    }

    private void registerServiceWithItsOwnToken(Node shell, Node host, WebApplication application) throws Exception {
        Files.delete(OperatedSite.configFile(host, "service-token.hcl"));
        operator.fillIn("8080", application.port());
        operator.fillIn("\"10s\"", "\"1s\"");
        try (var register = operator.follow("register-services.md", "Register a service with a file")) {
            String token = find(register.run(shell, "token create"), SECRET_ID);
            paste(token, host, register.block("read -rsp") + register.block("web.hcl"));
            eventually().until(() -> serviceAndLock(shell).contains("\"Port\":" + application.port()));
            awaitOutput(shell, register.block("registry why"), "web is healthy");
        }
    }

    private void assertHealthReachesCatalog(Node shell, WebApplication application) {
        for (boolean isHealthy : List.of(false, true)) {
            application.isHealthy = isHealthy;
            eventually().until(() -> isPassing(shell) == isHealthy);
        }
    }

    /** Runs commands that prompt for a token, in a shell that lacks the management token. */
    private void paste(String token, Node node, String commands) throws Exception {
        operator.useToken("");
        operator.sh(node, "{\n" + commands + "} <<<" + token);
        operator.useToken(managementToken);
    }

    /** Waits for the agent first, as {@code systemctl restart} does. */
    private void awaitHealthyServers(Node restarted, GuideOperator.Procedure warn) {
        eventually().until(() -> restarted.get("/v1/status/leader").text().contains(":8300"));
        awaitOutput(restarted, warn.block("autopilot state"), "(?m)^Healthy: +true\\s+Failure Tolerance: +1");
    }

    private void awaitOutput(Node node, String commands, String pattern) {
        eventually()
                .pollInterval(CLI_POLL_INTERVAL)
                .pollInSameThread()
                .untilAsserted(
                        () -> assertThat(operator.trySh(node, commands).out()).containsPattern(pattern));
    }

    private boolean isPassing(Node server) throws Exception {
        return read(server, "/v1/health/service/web?passing").contains("\"Service\":\"web\"");
    }

    /** The responses include Raft indexes, so they reveal even a change that was later reverted. */
    private String serviceAndLock(Node server) throws Exception {
        return read(server, "/v1/health/service/web") + read(server, "/v1/kv/app/lock");
    }

    private String read(Node server, String path) throws Exception {
        return server.sendAs(managementToken, "GET", path, "").text();
    }
}
