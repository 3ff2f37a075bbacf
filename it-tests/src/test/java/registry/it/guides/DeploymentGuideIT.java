package registry.it.guides;

import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assertions.assertDoesNotThrow;
import static registry.it.guides.GuideSite.eventually;

import java.net.Socket;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.StringJoiner;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.FutureTask;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.api.parallel.Execution;
import org.junit.jupiter.api.parallel.ExecutionMode;
import registry.api.BackendStatus;
import registry.api.json.Json;
import registry.it.fixture.AgentProcess;
import registry.it.fixture.Certificates;
import registry.it.fixture.Cluster;
import registry.it.fixture.Launcher;
import registry.it.fixture.Node;
import registry.it.fixture.NodeLogs;
import registry.it.fixture.Ports;
import registry.it.fixture.SteadyLoad;
import registry.testsupport.RequiresPrograms;

/** Registers the service {@code web} with the same instance ID on two hosts, and deploys it with a script. */
@ExtendWith(NodeLogs.class)
@Execution(ExecutionMode.CONCURRENT)
@RequiresPrograms("curl")
final class DeploymentGuideIT {
    private static final String REGISTER = "register-services.md";
    private static final String MAINTENANCE = "/v1/agent/service/maintenance/web?reason=disk&enable=";
    private static final String SHORT_WAIT = "3s";

    /** A script without {@code -haproxy}, as a site without a load balancer needs it. */
    private static final String SCRIPT_WITH_PAUSES = """
            set -e
            registry maint -enable -service=web -reason=deploy.sh -wait=1m -min-passing=1
            sleep 35
            systemctl restart web
            sleep 20
            curl -fsS --max-time 10 --noproxy '*' -o /dev/null http://localhost:8080/
            registry maint -disable -service=web -reason=deploy.sh -wait=1m
            """;

    private final Map<Node, WebApplication> applications = new LinkedHashMap<>();
    private final List<Node> restarts = new CopyOnWriteArrayList<>();
    private String script = SCRIPT_WITH_PAUSES;
    private GuideOperator operator;
    private Node server;
    private Node client;
    private String token;
    private volatile boolean isVersionHealthy = true;

    /** The variables with which the script connects to the agent, in addition to the operator's. */
    private String connection = "";

    @Test
    void scriptRestartsOnlyDrainedInstancesAndRepairsFailedDeployment(@TempDir Path directory) throws Exception {
        try (var site = new GuideSite(Cluster.of(2).clients(1));
                var first = new WebApplication();
                var second = new WebApplication()) {
            List<String> connections = listenOnHttpsAndSocket(site.cluster.node("c1"), directory);
            install(site, first, second);
            registerAndDeregisterThroughApi();
            operator.fillIn("sleep 35", "sleep 0");
            operator.fillIn("sleep 20", "sleep 0");
            assertDeploys(server);
            Path tokenFile = Files.writeString(directory.resolve("token"), token + "\n");
            for (String each : connections) {
                connection = "CONSUL_HTTP_TOKEN= CONSUL_HTTP_TOKEN_FILE=" + tokenFile + " " + each;
                assertDeploys(client);
            }
            connection = "";

            server.put(MAINTENANCE + true, "");
            eventually().until(() -> !isPassing(server));
            assertNotRestarted(client, "too few other instances");
            assertNotRestarted(server, "already in maintenance: disk");
            server.put(MAINTENANCE + false, "");
            eventually().until(() -> isPassing(server));

            // This version works at first, and crashes during the second pause.
            operator.fillIn("sleep 20", "curl -fsS --noproxy '*' " + second.address() + "/crash");
            assertLeftInMaintenance(second, "returned error: 503");
            operator.fillIn("sleep 20", "sleep 0");
            isVersionHealthy = false;
            assertLeftInMaintenance(second, "returned error: 503");
            // The URL of the script responds, but the instance's check does not pass.
            assertLeftInMaintenance(first, "check service:web is critical");
            isVersionHealthy = true;
            // A repair must also work during an outage.
            first.isHealthy = false;
            eventually().until(() -> !isPassing(server));
            assertDeploys(client);
            assertDeploys(server);

            var revoked = server.putJson("/v1/acl/token", "{\"ServiceIdentities\": [{\"ServiceName\": \"web\"}]}");
            register(client, revoked.path("SecretID").asString());
            server.send("DELETE", "/v1/acl/token/" + revoked.path("AccessorID").asString(), "");
            // The agent reports the maintenance and the failure with its own identity.
            assertDeploys(client);
            second.isHealthy = false;
            eventually().until(() -> !isPassing(client));
            eventually().until(() -> server.get("/v1/health/summary").text().contains("registration_failed"));
            assertNotRestarted(server, "too few other instances");

            site.cluster.node("s2").kill();
            eventually().until(() -> !server.get("/v1/status/leader").text().contains(":8300"));
            assertNotRestarted(client, "leader");
        }
    }

    @Test
    @RequiresPrograms("haproxy")
    void scriptWaitsForEachLoadBalancerAndLosesNoRequest(@TempDir Path directory) throws Exception {
        try (var site = new GuideSite(Cluster.of(1).clients(1));
                var first = new WebApplication();
                var second = new WebApplication()) {
            install(site, first, second);
            script = operator.follow("deployments.md", "Perform a rolling deployment")
                    .block("#!/bin/sh");
            assertThat(script).doesNotContain("sleep");
            assertNotRestarted(client, "no HAProxy reports a backend for web");

            // The backend "canary" selects no instance, so a deployment changes only the index in its report.
            try (var plain = new WebBalancer(
                            server,
                            server,
                            directory.resolve("plain"),
                            "drain: 10m",
                            "canary: {service: web, tags: canary}");
                    var sticky = new WebBalancer(
                            server,
                            client,
                            directory.resolve("sticky"),
                            "drain: 3s, backend: [cookie SRV insert indirect nocache dynamic, dynamic-cookie-key test]",
                            "")) {
                eventually().until(() -> backendStates(server).equals(List.of("ready", "ready", "ready")));
                eventually().until(() -> backendStates(client).equals(List.of("ready", "ready", "ready")));
                try (var load = new SteadyLoad(plain.port, 20);
                        var stickyClient = sticky.startStickyClient(first)) {
                    deployDuringLongRequestAndWebSocket(server, plain, sticky, /* reloads= */ false);
                    deployDuringLongRequestAndWebSocket(client, plain, sticky, /* reloads= */ true);
                    load.stop();
                    assertThat(load.failures()).isEmpty();
                    assertThat(stickyClient.statuses).containsExactly(200);
                }
                failedVersionStaysInMaintenance(second);
                loadBalancerThatDiesDuringDrainFailsTheScript(sticky);
            }
        }
    }

    /** With {@code reloads}, the request is in an old worker. */
    private void deployDuringLongRequestAndWebSocket(Node host, WebBalancer plain, WebBalancer sticky, boolean reloads)
            throws Exception {
        WebApplication application = applications.get(host);
        try (Socket request = plain.open(application, WebApplication.HELD_PATH);
                Socket webSocket = sticky.open(application, WebApplication.WEB_SOCKET_PATH)) {
            if (reloads) {
                plain.reloadHaproxy();
            }
            var deployment = new FutureTask<Void>(() -> {
                assertDeploys(host);
                return null;
            });
            Thread.ofVirtual().start(deployment);
            // HAProxy closes the WebSocket when the drain time has passed.
            assertThat(WebBalancer.readToEnd(webSocket)).startsWith("HTTP/1.1 101");
            eventually().until(() -> backendStates(host).equals(List.of("drained", "drained", "draining")));
            assertThat(restarts).isEmpty();

            application.releaseHeldRequests();
            assertThat(WebBalancer.readToEnd(request)).startsWith("HTTP/1.1 200");
            deployment.get();
            assertThat(backendStates(host)).containsOnly("ready");
        }
    }

    /** The checks still show the results of the old version. */
    private void failedVersionStaysInMaintenance(WebApplication application) throws Exception {
        String definition = """
                {"Name": "web", "Address": "127.0.0.1", "Port": %d, "Checks": [
                  {"CheckID": "service:web", "HTTP": "http://%s/", "Interval": "1h", "Status": "passing"},
                  {"CheckID": "heartbeat", "TTL": "1h", "Status": "passing"}]}
                """.formatted(application.port(), application.address());
        assertThat(client.sendAs(token, "PUT", "/v1/agent/service/register", definition)
                        .isOk())
                .isTrue();
        // Only the last command is meant to time out.
        String complete = script;
        script = complete.replace("-wait=1m -haproxy -min", "-wait=60s -haproxy -min");
        operator.onRestartWeb(host -> {
            restarts.add(host);
            application.isHealthy = isVersionHealthy;
        });

        isVersionHealthy = false;
        assertLeftInMaintenance(application, "check service:web ");
        script = complete;
        isVersionHealthy = true;
        var deployment = new FutureTask<>(() -> deploy(client, application, "1m"));
        Thread.ofVirtual().start(deployment);
        eventually().until(() -> !criticalChecks(client).contains("service:web"));
        assertThat(isInMaintenance(client)).isTrue();
        eventually()
                .until(() ->
                        client.send("PUT", "/v1/agent/check/pass/heartbeat", "").isOk() && deployment.isDone());
        assertThat(deployment.get().exit()).as(deployment.get().out()).isZero();
    }

    private void loadBalancerThatDiesDuringDrainFailsTheScript(WebBalancer sticky) throws Exception {
        try (Socket _ = sticky.open(applications.get(server), WebApplication.HELD_PATH)) {
            // The signal keeps the drain from ending before the controller dies.
            sticky.pauseController();
            var deployment = new FutureTask<>(() -> deploy(server, applications.get(server), SHORT_WAIT));
            Thread.ofVirtual().start(deployment);
            eventually().until(() -> isInMaintenance(server) || deployment.isDone());
            sticky.close();

            assertThat(deployment.get().out()).contains("HAProxy on c1", "Maintenance is disabled again");
            assertThat(restarts).isEmpty();
            assertThat(isInMaintenance(server)).isFalse();
        }
    }

    /** Returns the state of a host's instance in each backend, in alphabetical order. */
    private List<String> backendStates(Node host) throws Exception {
        byte[] json = server.get("/v1/health/haproxy/web?instance=web&node=" + host.name())
                .body();
        return Stream.of(Json.read(json, BackendStatus[].class))
                .map(each -> each.state().jsonValue())
                .sorted()
                .toList();
    }

    private void install(GuideSite site, WebApplication onServer, WebApplication onClient) throws Exception {
        operator = site.operator;
        server = site.cluster.node("s1");
        client = site.cluster.node("c1");
        applications.putAll(Map.of(server, onServer, client, onClient));
        site.start(site.cluster.nodes().toArray(Node[]::new));
        token = operator.follow(REGISTER, "Register a service with a file")
                .run(server, "token create")
                .strip();
        operator.useToken(token);
        operator.onRestartWeb(this::restart);
        for (Node host : applications.keySet()) {
            register(host, token);
        }
    }

    /** Returns the variables for each of the two listeners. */
    private static List<String> listenOnHttpsAndSocket(Node host, Path directory) {
        Certificates certificates = Certificates.in(directory);
        String socket = "unix://" + directory.resolve("socket");
        int port = Ports.free();
        AgentProcess agent = host.agent();
        agent.reconfigure("addresses", Map.of("http", host.address() + " " + socket, "https", "127.0.0.1"));
        agent.arguments("-https-port=" + port);
        agent.reconfigure(
                "tls",
                Map.of(
                        "https",
                        Map.of(
                                "ca_file", certificates.ca().toString(),
                                "cert_file", certificates.agent().toString(),
                                "key_file", certificates.agentKey().toString(),
                                "verify_incoming", true)));
        var https = new StringJoiner(" ").add("CONSUL_HTTP_ADDR=https://127.0.0.1:" + port);
        certificates.variables().forEach((name, value) -> https.add(name + "=" + value));
        return List.of(https.toString(), "CONSUL_HTTP_ADDR=" + socket);
    }

    private void register(Node host, String secret) throws Exception {
        WebApplication application = applications.get(host);
        String definition = """
                {"Name": "web", "Address": "127.0.0.1", "Port": %d, "Check": {"HTTP": "http://%s/", "Interval": "1s"}}
                """.formatted(application.port(), application.address());
        eventually()
                .until(() -> host.sendAs(secret, "PUT", "/v1/agent/service/register", definition)
                        .isOk());
        eventually().until(() -> isPassing(host));
    }

    private void registerAndDeregisterThroughApi() throws Exception {
        try (var api = operator.follow(REGISTER, "Register a service with the HTTP API")) {
            api.run(client, "service/register");
            eventually().until(() -> server.getJson("/v1/catalog/service/web").size() == 3);
            api.run(client, "service/deregister");
            eventually().until(() -> server.getJson("/v1/catalog/service/web").size() == 2);
        }
    }

    /** Keeps the application down until the catalog shows the failure of its check. */
    private void restart(Node host) {
        restarts.add(host);
        applications.get(host).restarts.incrementAndGet();
        assertThat(assertDoesNotThrow(() -> criticalChecks(host))).contains("_service_maintenance:web");
        applications.get(host).isHealthy = false;
        eventually().until(() -> criticalChecks(host).contains("service:web"));
        applications.get(host).isHealthy = isVersionHealthy;
    }

    private Launcher.Result deploy(Node host, WebApplication probed, String wait) throws Exception {
        operator.fillIn("localhost:8080", probed.address());
        operator.fillIn("-wait=1m", "-wait=" + wait);
        Files.writeString(host.agent().directory().resolve("deploy.sh"), operator.localize(host, script));
        restarts.clear();
        // A proxy must not receive the token or the probe, so the script has to work with a dead one.
        return operator.trySh(host, connection + " http_proxy=127.0.0.1:1 no_proxy= NO_PROXY= sh deploy.sh");
    }

    private void assertDeploys(Node host) throws Exception {
        Launcher.Result result = deploy(host, applications.get(host), "1m");
        assertThat(result.exit()).as(result.out()).isZero();
        assertThat(restarts).containsExactly(host);
        assertThat(isPassing(host)).isTrue();
    }

    private void assertNotRestarted(Node host, String reason) throws Exception {
        boolean wasInMaintenance = isInMaintenance(host);
        Launcher.Result result = deploy(host, applications.get(host), SHORT_WAIT);
        assertThat(result.out()).contains(reason);
        assertThat(result.exit()).isOne();
        assertThat(restarts).isEmpty();
        assertThat(isInMaintenance(host)).isEqualTo(wasInMaintenance);
    }

    private void assertLeftInMaintenance(WebApplication probed, String reason) throws Exception {
        Launcher.Result result = deploy(client, probed, SHORT_WAIT);
        assertThat(result.out()).contains(reason);
        assertThat(result.exit()).isNotZero();
        assertThat(restarts).containsExactly(client);
        assertThat(isInMaintenance(client)).isTrue();
    }

    private static boolean isInMaintenance(Node host) throws Exception {
        return host.getJson("/v1/agent/checks").has("_service_maintenance:web");
    }

    private boolean isPassing(Node host) throws Exception {
        return server.getJson("/v1/health/service/web?passing&consistent")
                .valueStream()
                .anyMatch(each -> each.at("/Node/Node").asString().equals(host.name()));
    }

    private List<String> criticalChecks(Node host) throws Exception {
        return server.getJson("/v1/health/node/" + host.name() + "?consistent&filter=Status==critical")
                .findValuesAsString("CheckID");
    }
}
