package registry.it.histories;

import static org.assertj.core.api.Assertions.assertThat;
import static registry.testsupport.Waits.WAIT_TIMEOUT;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Collection;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.function.Consumer;
import org.awaitility.Awaitility;
import org.awaitility.core.ConditionFactory;
import registry.api.json.Json;
import registry.common.client.RegistryClient.Response;
import registry.common.harness.CleanupReaper;
import registry.common.os.DurableFiles;
import registry.it.fixture.AgentProcess;
import registry.it.fixture.Cluster;
import registry.it.fixture.Node;
import registry.testsupport.Prerequisites;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.node.ObjectNode;

/**
 * A cluster whose members an operator adds, changes and removes. It starts empty, and each run of a {@link Member} is a
 * guest of a {@link Cluster}. Requires root. Only {@link #members} may be called from other threads.
 */
final class OperatedCluster implements AutoCloseable {
    /** Small, so that a few writes make the leader compact its log. */
    static final int SNAPSHOT_BYTES = 100_000;

    private static final Duration POLL_INTERVAL = Duration.ofMillis(250);
    private static final int ALIVE = 1;

    private final Cluster network = Cluster.of(0).prepare();
    private final boolean cleansUpDeadServers;
    private final Path directory;
    private final Hosts hosts;
    private final List<Member> members = new CopyOnWriteArrayList<>();
    private final List<Node> runs = new ArrayList<>();
    private final List<String> trace = new ArrayList<>();
    private int addedServers;
    private int addedClients;

    OperatedCluster(boolean cleansUpDeadServers) throws IOException {
        Prerequisites.require(network.hasNetwork(), "network namespaces are not available");
        this.cleansUpDeadServers = cleansUpDeadServers;
        directory = Files.createTempDirectory("registry-history");
        CleanupReaper.deleteOnExit(directory);
        hosts = new Hosts(network, directory);
    }

    /** Returns a temporary directory, which {@link #close} deletes. */
    Path directory() {
        return directory;
    }

    /** See {@link Hosts#add}. */
    String addHost() {
        return hosts.add();
    }

    /** Adds a server without starting it. */
    Member addServer(String address) {
        return add(new Member("s" + ++addedServers, address, /* isServer= */ true, directory));
    }

    /** Adds a client agent without starting it. */
    Member addClient(String address) {
        return add(new Member("c" + ++addedClients, address, /* isServer= */ false, directory));
    }

    private Member add(Member member) {
        members.add(member);
        return member;
    }

    /** Stops expecting a stopped member to return. */
    void remove(Member member) {
        members.remove(member);
    }

    List<Member> members() {
        return List.copyOf(members);
    }

    List<Member> servers() {
        return members.stream().filter(member -> member.isServer).toList();
    }

    List<Member> clients() {
        return members.stream().filter(member -> !member.isServer).toList();
    }

    List<Member> runningServers() {
        return servers().stream().filter(Member::isRunning).toList();
    }

    List<Member> runningServersExcept(Member excluded) {
        return runningServers().stream().filter(server -> server != excluded).toList();
    }

    /** Starts a server on each host, with {@code bootstrap_expect} set to their number. */
    void bootstrap(List<String> addresses) {
        addresses.forEach(address -> addServer(address).bootstrapExpect = addresses.size());
        servers().forEach(this::start);
    }

    /** Starts a member that joins all other servers, without waiting for it. */
    void start(Member member) {
        start(member, _ -> {});
    }

    /** Like {@link #start(Member)}, but first lets {@code configure} change the agent's settings. */
    void start(Member member, Consumer<AgentProcess> configure) {
        note("start %s at %s, joining through %s", member, member.address, member.route);
        Node node = network.prepareGuest(member.name, member.address, config(member));
        List<String> seeds = servers().stream()
                .filter(server -> server != member)
                .map(server -> server.address)
                .toList();
        hosts.configureJoin(node, member.route, seeds);
        configure.accept(node.agent());
        runs.add(node);
        node.spawn();
        member.run = node;
    }

    private Map<String, Object> config(Member member) {
        var config = new HashMap<String, Object>();
        config.put("server", member.isServer);
        config.put("data_dir", member.dataDir.toString());
        config.put("encrypt", Cluster.GOSSIP_KEY);
        config.put("retry_interval", "1s");
        if (member.isServer) {
            config.put("bind_addr", "0.0.0.0");
            config.put("advertise_addr", member.address);
            config.put("bootstrap_expect", member.bootstrapExpect);
            config.put("raft_snapshot_bytes", SNAPSHOT_BYTES);
            config.put(
                    "autopilot",
                    Map.of(
                            "cleanup_dead_servers", cleansUpDeadServers,
                            "last_contact_threshold", "1s",
                            "server_stabilization_time", "0s"));
        }
        return config;
    }

    /** Sends a signal by name, and blocks until the agent has exited. */
    void stop(Member member, String signal) {
        note("SIG%s %s", signal, member);
        member.node().agent().signal(signal);
        awaitExit(member);
    }

    /** Pauses an agent, which does not count as running until {@link #resume}. */
    void pause(Member member) {
        note("pause %s", member);
        member.isPaused = true;
        member.node().pause();
    }

    void resume(Member member) {
        note("resume %s", member);
        member.node().resume();
        member.isPaused = false;
    }

    /** Makes a member leave gracefully, and blocks until the agent has exited. */
    void leave(Member member) {
        note("%s leaves", member);
        Response response = member.send("PUT", "/v1/agent/leave", new byte[0], WAIT_TIMEOUT);
        assertThat(response.status()).as(response.text()).isEqualTo(200);
        assertThat(awaitExit(member)).as("the exit code of %s", member).isZero();
    }

    private static int awaitExit(Member member) {
        Node node = member.node();
        member.run = null;
        return node.agent().awaitExit(WAIT_TIMEOUT);
    }

    /** Drops the Raft requests from the {@code sources} to the {@code targets}. Gossip is not affected. */
    void blockRequests(Collection<Member> sources, Collection<Member> targets) {
        note("block requests from %s to %s", sources, targets);
        network.closePort(
                targets.stream().map(Member::node).toList(),
                sources.stream().map(Member::node).toList());
    }

    void heal() {
        note("heal the network");
        network.heal();
    }

    /** Asks the leader once to transfer its leadership, to any voter if {@code nodeId} is empty. */
    Response transferLeadership(String nodeId) {
        Member leader = awaitLeader();
        Response response = leader.send("POST", "/v1/operator/raft/transfer-leader?id=" + nodeId);
        note("transfer from %s to \"%s\": %d %s", leader, nodeId, response.status(), response.text());
        return response;
    }

    /** Blocks until another server has become the leader. */
    void changeLeader() {
        await("a leadership transfer").until(() -> transferLeadership("").isOk());
    }

    /** Keeps Autopilot from promoting new servers, or lets it promote them again. */
    void holdPromotions(boolean isHeld) {
        note(isHeld ? "hold promotions" : "allow promotions");
        String path = "/v1/operator/autopilot/configuration";
        await("a change of the Autopilot configuration").until(() -> {
            Member leader = awaitLeader();
            return leader.get(path) instanceof ObjectNode config
                    && leader.send("PUT", path, Json.write(config.put("ServerStabilizationTime", isHeld ? "1h" : "0s")))
                            .isOk();
        });
    }

    Member awaitLeader() {
        return await("a leader")
                .until(() -> runningServers().stream().filter(Member::isLeader).findFirst(), Optional::isPresent)
                .orElseThrow();
    }

    /** Returns the leader's Raft configuration, or a missing node if the leader does not respond. */
    JsonNode raftPeers() {
        return awaitLeader().get("/v1/operator/raft/configuration").path("Servers");
    }

    /** Blocks until a server runs Raft and has a log, which it may have from an earlier run. */
    void awaitLog(Member server) {
        await(server + " has a Raft log").until(() -> server.lastLogIndex() > 0);
    }

    /**
     * Blocks until the cluster reports health: every member lists exactly the members as alive, and Autopilot lists
     * exactly the servers as healthy voters.
     */
    void awaitHealthy() {
        List<String> alive = members.stream()
                .map(member -> member.name + " " + member.address)
                .toList();
        List<String> voters = servers().stream()
                .map(server -> "%s %s:8300 voter=true healthy=true".formatted(server, server.address))
                .toList();
        await("the cluster reports health").untilAsserted(() -> {
            for (Member member : members) {
                assertThat(aliveMembers(member))
                        .as("the alive members on %s", member)
                        .containsExactlyInAnyOrderElementsOf(alive);
            }
            for (Member server : servers()) {
                assertThat(autopilotServers(server))
                        .as("the Autopilot health on %s", server)
                        .containsExactlyInAnyOrderElementsOf(voters);
            }
        });
        note("healthy");
    }

    private static List<String> aliveMembers(Member member) {
        return member.get("/v1/agent/members")
                .valueStream()
                .filter(row -> row.path("Status").asInt() == ALIVE)
                .map(row -> row.path("Name").asString() + " " + row.path("Addr").asString())
                .toList();
    }

    private static List<String> autopilotServers(Member server) {
        return server.get("/v1/operator/autopilot/state")
                .path("Servers")
                .valueStream()
                .map(row -> "%s %s voter=%s healthy=%s"
                        .formatted(
                                row.path("Name").asString(),
                                row.path("Address").asString(),
                                !row.path("Status").asString().equals("non-voter"),
                                row.path("Healthy")))
                .toList();
    }

    /** Returns a wait that fails early if an agent exits unexpectedly. */
    ConditionFactory await(String description) {
        return Awaitility.await(description)
                .pollInSameThread()
                .dontCatchUncaughtExceptions()
                .pollDelay(Duration.ZERO)
                .pollInterval(POLL_INTERVAL)
                .failFast(() -> assertThat(runs)
                        .filteredOn(node -> node.agent().exitedUnexpectedly())
                        .as("agents that have exited")
                        .isEmpty());
    }

    /** Adds a line to the trace that {@link #saveLogs} writes. */
    void note(String format, Object... arguments) {
        trace.add(Instant.now() + " " + format.formatted(arguments).strip());
    }

    /** Writes the trace with each server's current Raft state, and the log of each run of an agent. */
    void saveLogs(Path target) throws IOException {
        runningServers().forEach(server -> note("%s: %s", server, server.raftStats()));
        DurableFiles.deleteTree(target);
        Files.createDirectories(target);
        Files.write(target.resolve("trace.txt"), trace);
        for (int i = 0; i < runs.size(); i++) {
            Node run = runs.get(i);
            Files.writeString(
                    target.resolve("%02d-%s.log".formatted(i + 1, run)),
                    run.agent().log());
        }
    }

    @Override
    public void close() throws IOException {
        network.close();
        DurableFiles.deleteTree(directory);
    }
}
