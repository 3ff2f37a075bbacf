package registry.it.histories;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import registry.it.fixture.AgentProcess;
import registry.it.fixture.Launcher;
import registry.it.fixture.Node;
import registry.it.histories.Setup.Acls;
import registry.it.histories.Tokens.Holder;
import registry.testsupport.Prerequisites;

/** The agents of an {@link OperatedCluster}, with applications, a load balancer, clients and a health watch. */
final class Site implements AutoCloseable {
    private static final Path EARLIER_HOME = Launcher.home().resolveSibling("earlier");
    private static final String MANAGEMENT_TOKEN = "management";

    final Setup setup;
    final OperatedCluster cluster;
    final Tokens tokens = new Tokens();
    final CertificateAuthority authority;
    final Definitions definitions;
    final LoadBalancer balancer;
    final Traffic traffic;
    final Alarms alarms;

    /** The hosts whose agents run the earlier version. */
    private final List<Member> earlierAgents = new ArrayList<>();

    /** Adds the hosts to an empty cluster, which the caller closes after this site. */
    Site(OperatedCluster cluster, Setup setup, Choices choices) throws IOException {
        this.setup = setup;
        this.cluster = cluster;
        Prerequisites.require(
                !setup.startsOnEarlierVersion() || Files.exists(EARLIER_HOME),
                "the previous release has not been built");
        authority = new CertificateAuthority(cluster.directory().resolve("ca"));
        for (int i = 0; i < setup.servers(); i++) {
            cluster.addServer(cluster.addHost()).bootstrapExpect = setup.servers();
        }
        for (int i = 0; i < setup.clients(); i++) {
            cluster.addClient(cluster.addHost());
        }
        if (setup.startsOnEarlierVersion()) {
            earlierAgents.addAll(restartableHosts());
        }
        balancer = new LoadBalancer(
                cluster,
                tokens,
                cluster.members().get(setup.balancerHost()),
                setup.startsOnEarlierVersion() ? EARLIER_HOME : Launcher.home(),
                cluster.directory().resolve("lb"));
        traffic = new Traffic(authority);
        alarms = new Alarms(
                cluster,
                tokens,
                choices.pick(cluster.members()),
                cluster.directory().resolve("notifications"));
        definitions = new Definitions(cluster, tokens);
    }

    private void configure(Member host, AgentProcess agent) {
        if (earlierAgents.contains(host)) {
            agent.command(EARLIER_HOME.resolve("bin/registry"));
        }
        agent.reconfigure("leave_on_terminate", false);
        agent.reconfigure("enable_script_checks", true);
        if (Histories.CONCURRENT_HISTORIES > 1) {
            // The tests share a busy host. See "Tolerate longer pauses" in docs/concepts/health.md.
            agent.reconfigure("gossip_lan", Map.of("suspicion_mult", 29));
        }
        if (setup.acls() != Acls.OFF) {
            agent.reconfigure("acl", aclSettings(host));
        }
        if (setup.hasTls()) {
            agent.reconfigure("ca_file", authority.certificate.toString());
            agent.reconfigure("cert_file", certificateFile(host).toString());
            agent.reconfigure("key_file", certificateFile(host).toString());
            agent.reconfigure("verify_outgoing", true);
            agent.reconfigure("verify_server_hostname", true);
            agent.reconfigure("verify_incoming_rpc", host.isServer);
        }
    }

    private Map<String, ?> aclSettings(Member host) {
        var secrets = new HashMap<String, String>();
        if (host.isServer) {
            secrets.put("initial_management", MANAGEMENT_TOKEN);
        }
        if (setup.acls() == Acls.AGENT_TOKEN) {
            secrets.put("agent", tokens.secret(Holder.AGENTS));
        }
        return Map.of("enabled", true, "default_policy", "deny", "tokens", secrets);
    }

    /** Starts the agents, creates the tokens, and starts the load balancer. */
    void start() throws IOException {
        for (Member host : cluster.members()) {
            issueCertificate(host);
            host.token = setup.acls() == Acls.OFF ? "" : MANAGEMENT_TOKEN;
            cluster.start(host, agent -> configure(host, agent));
        }
        cluster.awaitHealthy();
        if (setup.acls() != Acls.OFF) {
            tokens.create(server(), balancer.host);
            configureAgentTokens();
        }
        authority.issue(balancer.certificate, "localhost");
        balancer.start(setup.services());
    }

    void configureAgentTokens() {
        for (Member host : cluster.members()) {
            host.node().agent().reconfigure("acl", aclSettings(host));
            definitions.reload(host);
        }
    }

    /** Replaces the certificate and key of a host's agent, if the agents use TLS. */
    void issueCertificate(Member host) throws IOException {
        if (setup.hasTls()) {
            authority.issue(certificateFile(host), (host.isServer ? "server" : "client") + ".dc1.consul");
        }
    }

    private Path certificateFile(Member host) {
        return cluster.directory().resolve(host.name + ".pem");
    }

    Member server() {
        return cluster.servers().getFirst();
    }

    /** Returns the hosts without an only server, which "Restart a server" in docs/guides/maintenance.md excludes. */
    List<Member> restartableHosts() {
        return setup.servers() == 1 ? cluster.clients() : cluster.members();
    }

    /** Stops an agent with a signal, starts it after a delay, and blocks until it can reach the leader. */
    void restart(Member host, String signal, Duration delay) throws InterruptedException {
        Node node = host.node();
        cluster.stop(host, signal);
        Thread.sleep(delay);
        node.spawn();
        host.run = node;
        cluster.await(host + " has restarted")
                .until(() -> host.send("GET", "/v1/catalog/nodes").isOk());
        cluster.note("%s has restarted", host);
    }

    /** Returns the hosts on which a program runs the earlier version, with the servers first. */
    List<Member> hostsToUpgrade() {
        return cluster.members().stream()
                .filter(host -> earlierAgents.contains(host) || runsEarlierBalancer(host))
                .toList();
    }

    private boolean runsEarlierBalancer(Member host) {
        return host == balancer.host && balancer.home.equals(EARLIER_HOME);
    }

    /** Selects the current version for an agent's next start. Returns false if the agent runs it already. */
    boolean installAgent(Member host) {
        host.node().agent().command(Launcher.registry());
        return earlierAgents.remove(host);
    }

    /**
     * Selects the current version for the next start of a host's {@code registry-haproxy}, if it has an earlier one.
     */
    boolean installBalancer(Member host) {
        boolean isEarlier = runsEarlierBalancer(host);
        if (isEarlier) {
            balancer.home = Launcher.home();
        }
        return isEarlier;
    }

    /** Blocks until the last change has taken effect everywhere and no problem remains, or a request has gone wrong. */
    void awaitSettled() {
        cluster.awaitHealthy();
        cluster.await("the site settles").untilAsserted(() -> {
            if (traffic.violations().isEmpty()) {
                definitions.assertInCatalog(server());
                balancer.assertServes(definitions);
                alarms.assertNoProblem();
            }
        });
        cluster.note("settled");
    }

    void assertStatusSucceeds() {
        Launcher.Result status = server().node().cli("status", "-token=" + server().token);
        assertThat(status.exit()).as("registry status: %s", status.all()).isZero();
    }

    void saveLogs(Path target) throws IOException {
        cluster.saveLogs(target);
        balancer.saveLogs(target);
        alarms.saveLogs(target);
        Files.write(target.resolve("requests.txt"), traffic.violations());
    }

    @Override
    public void close() throws IOException, InterruptedException {
        try (definitions) {
            traffic.close();
        }
    }
}
