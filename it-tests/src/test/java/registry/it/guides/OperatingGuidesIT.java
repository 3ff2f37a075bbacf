package registry.it.guides;

import static org.assertj.core.api.Assertions.assertThat;
import static registry.it.guides.GuideSite.awaitSummary;
import static registry.it.guides.GuideSite.eventually;
import static registry.it.guides.OperatedSite.find;

import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;
import org.junit.jupiter.api.io.TempDir;
import registry.it.fixture.Node;
import registry.it.fixture.NodeLogs;
import registry.testsupport.RequiresPrograms;

/**
 * Follows the operating guides one after another on one {@link OperatedSite}, and verifies the site after each. Every
 * shell has only the permissions that its page names.
 */
@Tag("soak")
@RequiresPrograms("curl")
@ExtendWith(NodeLogs.class)
final class OperatingGuidesIT {
    private static final String DEPLOYMENTS = "deployments.md";
    private static final String MAINTENANCE = "maintenance.md";
    private static final String TOKENS = "acl-tokens.md";
    private static final String GOSSIP = "gossip-encryption.md";
    private static final String SERVERS = "servers.md";
    private static final String REPLACE = "Replace a failed server";
    private static final Duration CLI_POLL_INTERVAL = Duration.ofSeconds(2);

    private OperatedSite site;
    private GuideOperator operator;

    @Test
    void siteKeepsWorkingThroughEveryProcedure(@TempDir Path bucket) throws Exception {
        try (var opened = new OperatedSite(bucket)) {
            site = opened;
            operator = site.operator;
            site.install();
            site.verifyAfter("installation");
            deploy();
            site.verifyAfter("deployment");
            drainNode();
            site.verifyAfter("drain");
            rotateToken();
            site.verifyAfter("token rotation");
            rotateGossipKey();
            site.verifyAfter("gossip key rotation");
            rotateCertificates();
            site.verifyAfter("certificate rotation");
            replaceFirstServer();
            site.verifyAfter("server replacement");
            addAndTerminateAutoscaledHost();
            removeNodes();
            site.verifyAfter("node removal");
            outageSendsOneMessage();
        }
    }

    private void deploy() throws Exception {
        // This site has no HAProxy.
        operator.fillIn(" -haproxy", "");
        try (var deploy = operator.follow(DEPLOYMENTS, "Perform a rolling deployment")) {
            for (Node host : site.webHosts()) {
                WebApplication application = site.application(host);
                OperatedSite.writeScript(host, "deploy", operator.localize(host, deploy.block("#!/bin/sh")));
                operator.onRestartWeb(node -> {
                    site.awaitPassing(node, false);
                    application.restarts.incrementAndGet();
                });

                operator.useToken("");
                assertThat(operator.trySh(host, "deploy").exit()).isNotZero();
                assertThat(application.restarts).as("restarts without a drain").hasValue(0);

                site.useTokenFor(DEPLOYMENTS, "With ACLs", host);
                operator.sh(host, "deploy");
                assertThat(application.restarts).hasValue(1);
                site.awaitPassing(host, true);
                operator.sh(host, "registry why web");
            }
        }
    }

    private void drainNode() throws Exception {
        Node host = site.webHosts().getFirst();
        try (var instance = operator.follow(MAINTENANCE, "Put a service instance into maintenance");
                var drain = operator.follow(MAINTENANCE, "Drain a node")) {
            site.useTokenFor(MAINTENANCE, "Maintenance of an instance", host);
            instance.run(host, "-enable");
            site.useTokenFor(MAINTENANCE, "Draining a node", host);
            drain.run(host, "-enable");
            site.awaitPassing(host, false);
            site.restart(host);

            site.useTokenFor(MAINTENANCE, "Listing", host);
            assertThat(instance.run(host, "registry maint\n")).contains("replacing a disk", "kernel upgrade");
            site.useTokenFor(MAINTENANCE, "Maintenance of an instance", host);
            instance.run(host, "-disable");
            site.useTokenFor(MAINTENANCE, "Draining a node", host);
            drain.run(host, "-disable");
        }
    }

    private void rotateToken() throws Exception {
        Node shell = site.servers().getFirst();
        try (var rotate = operator.follow(TOKENS, "Revoke or rotate a token")) {
            String oldSecret = site.webToken.path("SecretID").asString();
            operator.fillIn("ACCESSOR_ID", site.webToken.path("AccessorID").asString());
            site.useTokenFor(TOKENS, "To create, change or delete", shell);
            String output = rotate.run(shell, "token clone");
            String accessor = find(output, "(?s).*AccessorID: +(\\S+)");
            site.webToken = shell.getJson("/v1/acl/token/" + accessor);

            operator.useToken("");
            site.defineWebInFile();
            rotate.run(site.webHosts().getFirst(), "systemctl reload");
            site.registerWebThroughApi();

            site.useTokenFor(TOKENS, "To create, change or delete", shell);
            rotate.run(shell, "token delete");
            assertThat(shell.sendAs(oldSecret, "GET", "/v1/acl/token/self", "").status())
                    .isEqualTo(403);
        }
        for (Node host : site.webHosts()) {
            site.assertHealthReachesCatalog(host);
        }
    }

    private void rotateGossipKey() throws Exception {
        Node shell = site.webHosts().getLast();
        String oldKey = site.gossipKey;
        try (var rotate = operator.follow(GOSSIP, "Rotate the gossip key")) {
            site.useTokenFor(GOSSIP, "With ACLs", shell);
            assertThat(rotate.run(shell, "registry members").lines())
                    .filteredOn(line -> line.contains(" alive "))
                    .hasSize(5);
            String output = operator.sh(shell, rotate.block("keygen") + "echo key $NEW_KEY");
            site.gossipKey = find(output, "key (\\S{44})");
            operator.fillIn("$NEW_KEY", site.gossipKey);
            assertThat(rotate.run(shell, "-list")).contains(site.gossipKey + " [5/5]");
            rotate.run(shell, "-use");
            operator.sh(
                    shell, "echo " + oldKey + " | " + rotate.block("-remove").strip());
            assertThat(rotate.run(shell, "-list")).doesNotContain(oldKey);
        }
        for (Node node : site.nodes()) {
            OperatedSite.editSetup(node, oldKey, site.gossipKey);
        }
    }

    private void rotateCertificates() throws Exception {
        operator.useToken("");
        operator.sh(site.caHost, "mv new old");
        site.createCa();
        try (var rotate = operator.follow(OperatedSite.TLS, "Rotate the CA");
                var renew = operator.follow(OperatedSite.TLS, "Renew a certificate")) {
            rotate.run(site.caHost, "cat ");
            for (Node node : site.nodes()) {
                site.installCa(node, "consul-agent-ca.pem");
                renew.run(node, "systemctl reload");
            }

            String leader = site.caHost.getJson("/v1/status/leader").asString();
            Node first = site.servers().stream()
                    .skip(1)
                    .filter(node -> !leader.startsWith(node.address() + ":"))
                    .findFirst()
                    .orElseThrow();
            reloadRejectsWrongCertificate(first);
            String serverCommand = renew.block("cert create");
            for (Node node : site.nodes()) {
                operator.useToken("");
                site.installCertificate(node, node.isServer() ? serverCommand : "registry tls cert create -client");
                renew.run(node, "systemctl reload");
                if (node.equals(first)) {
                    site.restart(node);
                    awaitServers("Healthy: +true");
                }
            }

            for (Node node : site.nodes()) {
                site.installCa(node, "new/consul-agent-ca.pem");
                renew.run(node, "systemctl reload");
            }
        }
        // Only new connections use the new certificates.
        site.restart(site.webHosts().getFirst());
    }

    private void reloadRejectsWrongCertificate(Node server) throws Exception {
        site.installCertificate(server, "registry tls cert create -client");
        server.agent().signal("HUP");
        eventually().until(() -> server.agent().log().contains("other nodes would reject this certificate"));
    }

    /** Repeats the health check of the restart procedure until a line starts with the pattern. */
    private void awaitServers(String pattern) throws Exception {
        Node shell = site.servers().getFirst();
        String check = operator.follow(MAINTENANCE, "Restart a server").block("autopilot state");
        site.useTokenFor(MAINTENANCE, "Checking the servers", shell);
        eventually()
                .pollInterval(CLI_POLL_INTERVAL)
                .pollInSameThread()
                .untilAsserted(
                        () -> assertThat(operator.trySh(shell, check).out()).containsPattern("(?m)^" + pattern));
    }

    /** The first server saves the snapshots and has the only watch. Its name is used again. */
    private void replaceFirstServer() throws Exception {
        Node lost = site.servers().getFirst();
        Node source = site.servers().get(1);
        Node newHost = site.cluster.node("s4");
        lost.kill();
        awaitSummary(source, "s1 is unreachable");
        site.uploadsContinue();

        try (var replace = operator.follow(SERVERS, REPLACE)) {
            addNode(replace, newHost, "s1", source);
            site.useTokenFor(SERVERS, "registry operator", source);
            eventually()
                    .pollInterval(CLI_POLL_INTERVAL)
                    .pollInSameThread()
                    .untilAsserted(() -> assertThat(replace.run(source, "list-peers"))
                            .containsPattern(newHost.address() + ":8300 +\\w+ +true"));
            for (Node node : site.nodes()) {
                OperatedSite.editSetup(node, quoted(lost.address()), quoted(newHost.address()));
            }

            operator.fillIn("force-leave s3", "force-leave s1");
            replace.run(source, "force-leave");

            site.useTokenFor(SERVERS, "registry status", source);
            awaitSummary(source, "\"Problems\":[]");
            assertThat(replace.run(source, "registry status")).contains("Cluster is healthy");
        }
        int messages = site.messages.size();
        Files.copy(
                OperatedSite.configFile(lost, "notifications.hcl"),
                OperatedSite.configFile(newHost, "notifications.hcl"));
        operator.useToken("");
        operator.sh(newHost, "systemctl reload registry");
        eventually().until(() -> site.messages.size() > messages);
    }

    /** Follows the steps that start a node with the configuration of {@code source}. */
    private void addNode(GuideOperator.Procedure add, Node node, String name, Node source) throws Exception {
        operator.useToken("");
        operator.fillIn("ssh s2 tar -cC /etc", "tar -cC " + source.agent().directory() + "/etc");
        operator.fillIn("-xC /etc", "-xC etc");
        site.installUnit(node, name);
        add.run(node, "tar ");
        assertThat(OperatedSite.configFile(node, "")).isDirectoryNotContaining("glob:**-key.pem");
        OperatedSite.editSetup(
                node, "bind_addr = " + quoted(source.address()), "bind_addr = " + quoted(node.address()));
        site.installCertificate(node, "registry tls cert create " + (node.isServer() ? "-server" : "-client"));
        add.run(node, "systemctl enable");
    }

    private static String quoted(String text) {
        return '"' + text + '"';
    }

    private void addAndTerminateAutoscaledHost() throws Exception {
        Node host = site.cluster.node("c3");
        addNode(
                operator.follow(SERVERS, REPLACE),
                host,
                "web-3",
                site.webHosts().getLast());
        host.agent().awaitReady();

        var autoscale = operator.follow(TOKENS, "Set up autoscaled hosts");
        operator.useToken(site.createToken(autoscale.block("agent_prefix")));
        operator.sh(host, "(umask 077; echo \"$CONSUL_HTTP_TOKEN\" >/root/leave-token)");
        operator.useToken("");
        autoscale.run(host, "registry leave");
        site.awaitRemoved(host);
    }

    private void removeNodes() throws Exception {
        Node host = site.webHosts().getLast();
        site.useTokenFor(MAINTENANCE, "Draining a node", host);
        operator.follow(MAINTENANCE, "Drain a node").run(host, "-enable");
        try (var remove = operator.follow(SERVERS, "Remove a client node")) {
            site.useTokenFor(SERVERS, "registry leave", host);
            remove.run(host, "registry leave");
        }
        site.awaitRemoved(host);

        Node shell = site.servers().getFirst();
        shell.put("/v1/catalog/register", "{\"Node\": \"mail\", \"Address\": \"192.0.2.1\"}");
        try (var remove = operator.follow(SERVERS, "Remove a node from the catalog")) {
            site.useTokenFor(SERVERS, "from the catalog", "mail");
            operator.fillIn("\"NODE\"", "\"mail\"");
            remove.run(shell, "deregister");
        }
        assertThat(shell.get("/v1/catalog/nodes").text()).doesNotContain("\"mail\"");
    }

    private void outageSendsOneMessage() {
        WebApplication last = site.application(site.webHosts().getFirst());
        last.isHealthy = false;
        eventually().until(() -> !site.alerts().isEmpty());
        last.isHealthy = true;
        // Any duplicate of the first message arrives before the recovery is announced.
        eventually().until(() -> site.alerts().size() > 1);
        assertThat(site.alerts()).containsExactly("[DOWN] web is down (dc1)", "[RESOLVED] web is down (dc1)");
    }
}
