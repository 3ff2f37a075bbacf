package registry.it.cluster;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;
import static registry.testsupport.CloudStub.SECRET;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.List;
import java.util.Optional;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;
import registry.it.fixture.AgentProcess;
import registry.it.fixture.Cluster;
import registry.it.fixture.Launcher;
import registry.it.fixture.Node;
import registry.testsupport.CloudStub;
import registry.testsupport.CloudStub.Instance;
import registry.testsupport.CloudStub.Response;
import registry.testsupport.Waits;

/** Tests cloud auto-join with real agents. All endpoints of the providers are on loopback. */
final class AutoJoinIT {
    private static final String ZONE = "us-east1-b";

    @TempDir
    private Path directory;

    @AutoClose
    private CloudStub cloud;

    @BeforeEach
    void start() throws IOException {
        cloud = new CloudStub();
    }

    private String entry(String provider) {
        return provider.equals("aws") ? cloud.awsEntry("server") : "provider=gce tag_value=server";
    }

    private String command(String script) throws IOException {
        return "exec=sh %s %s".formatted(Files.writeString(directory.resolve("list"), script), SECRET);
    }

    @ParameterizedTest
    @ValueSource(strings = {"aws", "gce"})
    void formsClusterThroughProvider(String provider) throws Exception {
        Cluster.Builder plan = Cluster.of(3).clients(1).onLoopback().with("retry_join", List.of(entry(provider)));
        cloud.environment().forEach(plan::environment);
        try (Cluster cluster = plan.prepare()) {
            cluster.servers().forEach(node -> cloud.instances.add(new Instance(node.address(), "server", ZONE)));
            cluster.node("c1").agent().reconfigure("log_level", "trace");
            assertFormsWithoutLeakingSecret(cluster);
        }
    }

    @Test
    void formsClusterThroughCommandWithHundredAddressesOfWhichThreeRespond() throws Exception {
        Path list = directory.resolve("addresses");
        try (Cluster cluster = Cluster.of(3)
                .clients(1)
                .with("retry_join", List.of(command("cat " + list)))
                .prepare()) {
            String subnet = cluster.node("s1").address().replaceFirst("\\d+$", "");
            Stream<String> unused = IntStream.range(100, 197).mapToObj(host -> subnet + host);
            Files.write(
                    list,
                    Stream.concat(unused, cluster.servers().stream().map(Node::address))
                            .toList());
            assertFormsWithoutLeakingSecret(cluster);

            // This server would create a cluster of its own if it listened for five seconds from
            // its start, or if it contacted the addresses one at a time.
            Node late = cluster.node("c1");
            late.leave();
            late.wipe();
            late.agent().reconfigure("server", true);
            late.agent().reconfigure("bootstrap_expect", 1);
            late.agent().reconfigure("retry_join", List.of(command("sleep 8; cat " + list)));
            late.restart();
            assertThat(late.get("/v1/kv/key?raw").text()).isEqualTo("value");
        }
    }

    private static void assertFormsWithoutLeakingSecret(Cluster cluster) throws Exception {
        cluster.restart(cluster.nodes());
        cluster.awaitMembers(4);
        Node client = cluster.node("c1");
        client.put("/v1/kv/key", "value");
        assertThat(client.getJson("/v1/status/peers")).hasSize(3);
        assertThat(client.get("/v1/agent/self").text()).doesNotContain(SECRET);
        assertThat(client.agent().log()).doesNotContain(SECRET);

        for (String file : List.of("serf/members.json", "serf/cluster.json")) {
            assertThat(client.agent().dataDir().resolve(file))
                    .content()
                    .contains("=")
                    .doesNotContain(SECRET);
        }
    }

    @Test
    void federatesTwoDatacentersThroughOneEntry() throws Exception {
        Cluster.Builder plan = Cluster.of(2)
                .onLoopback()
                .with("bootstrap_expect", 1)
                .with("retry_join", List.of())
                .with("retry_interval_wan", "2s")
                .with("retry_join_wan", List.of(entry("aws")));
        cloud.environment().forEach(plan::environment);
        try (Cluster cluster = plan.prepare()) {
            cluster.node("s2").agent().reconfigure("datacenter", "dc2");
            cluster.restart(cluster.nodes());
            cluster.nodes().forEach(node -> cloud.instances.add(new Instance(node.address(), "server", ZONE)));
            await().untilAsserted(() -> {
                assertThat(cluster.node("s1").get("/v1/catalog/nodes?dc=dc2").text())
                        .contains("\"s2\"");
                assertThat(cluster.node("s2").get("/v1/catalog/nodes?dc=dc1").text())
                        .contains("\"s1\"");
            });
        }
    }

    @Test
    void joinRequestNeitherRunsNorLogsCommand() throws Exception {
        try (AgentProcess agent =
                AgentProcess.agent().with("log_level", "debug").start()) {
            Path created = directory.resolve(SECRET);
            assertThat(agent.send("PUT", "/v1/agent/join/exec=touch%20" + created, "")
                            .text())
                    .contains("add the entry to retry_join");
            await().until(() -> agent.log().contains("url=/v1/agent/join/"));
            assertThat(created).doesNotExist();
            assertThat(agent.log()).doesNotContain(SECRET);
        }
    }

    @Test
    void newServersThatMeetDuringLookupJoinClusterThatItFinds() throws Exception {
        try (Cluster cluster =
                Cluster.of(3).clients(1).with("retry_join", List.of()).prepare()) {
            Node old = cluster.node("s1");
            Node client = cluster.node("c1");
            old.agent().reconfigure("bootstrap_expect", 1);
            client.spawn();
            old.restart();
            old.put("/v1/kv/key", "value");

            List<Node> added = List.of(cluster.node("s2"), cluster.node("s3"));
            String entry = command("sleep 15; echo " + old.address());
            for (Node server : added) {
                server.agent().reconfigure("bootstrap_expect", 2);
                server.agent().reconfigure("retry_join", List.of(client.address(), entry));
            }
            cluster.restart(added);
            for (Node server : added) {
                assertThat(server.get("/v1/kv/key?raw").text()).isEqualTo("value");
            }
        }
    }

    @ParameterizedTest
    @ValueSource(strings = {"s1", "c1"})
    void signalStopsAgentThatWaitsForLookup(String name) throws Exception {
        try (Cluster cluster = Cluster.of(1)
                .clients(1)
                .onLoopback()
                .with("retry_join", List.of("exec=sleep 600"))
                .prepare()) {
            AgentProcess agent = cluster.node(name).agent();
            agent.spawn();
            ProcessHandle lookup = await().until(
                            () -> agent.process()
                                    .descendants()
                                    .filter(AutoJoinIT::isSleep)
                                    .findAny(),
                            Optional::isPresent)
                    .orElseThrow();
            agent.signal("TERM");
            assertThat(agent.awaitExit(Waits.WAIT_TIMEOUT)).isZero();
            assertThat(agent.log()).doesNotContain("failed to look up", "agent started");
            await().until(() -> lookup.info().command().isEmpty());
        }
    }

    @Test
    void logsFirstLookupToFileInNewPrivateDataDirectory() throws Exception {
        Path data = directory.resolve("data");
        Path log = data.resolve("agent.log");
        try (AgentProcess agent = AgentProcess.agent()
                .with("data_dir", data.toString())
                .with("log_file", log.toString())
                .with("log_level", "info")
                .admitOtherHosts()
                .with("retry_join", List.of("exec=echo 127.0.0.1:1"))
                .prepare()) {
            agent.spawn();
            await().untilAsserted(
                            () -> assertThat(log).content().contains("agent started", "discovered join addresses"));
            assertThat(PosixFilePermissions.toString(Files.getPosixFilePermissions(data)))
                    .isEqualTo("rwx------");
        }
    }

    private static boolean isSleep(ProcessHandle process) {
        return process.info().commandLine().orElse("").endsWith("sleep 600");
    }

    private Launcher.Result validate(String flag) {
        return Launcher.run(
                List.of(Launcher.registry().toString(), "validate", flag, directory.toString()),
                cloud.environment(),
                "");
    }

    @Test
    void onlyMigrationCheckCallsProvidersAndNoCheckRunsCommand() throws Exception {
        Path created = directory.resolve("created");
        Files.writeString(
                directory.resolve("consul.hcl"), """
                server = true bind_addr = "127.0.0.1" data_dir = "%s/data" encrypt_verify_incoming = false
                retry_join = ["%s", "exec=touch %s"] retry_join_wan = ["%s"]
                """.formatted(directory, entry("aws"), created, entry("gce")));
        assertThat(validate("-quiet").exit()).isZero();
        assertThat(cloud.requestedPaths).isEmpty();

        cloud.instances.add(new Instance("127.0.0.2", "server", ZONE));
        Launcher.Result passed = validate("-from-consul");
        assertThat(passed.exit()).as(passed.all()).isZero();

        assertRejected(new Response(403, "Denied " + SECRET), "/: status 403: Denied", "zones: status 403: Denied");
        assertRejected(new Response(200, "<DescribeInstancesResponse><a></b>"), "invalid XML", "not valid JSON");
        assertThat(created).doesNotExist();
    }

    @ParameterizedTest
    @CsvSource({"retry_join, 1", "retry_join_wan, 0"})
    void migrationCheckToleratesOnlyEmptyWanLookup(String key, int exitIfEmpty) throws IOException {
        Files.writeString(directory.resolve("consul.hcl"), """
                server = true bind_addr = "127.0.0.1" data_dir = "%s/data" encrypt_verify_incoming = false %s = ["%s"]
                """.formatted(directory, key, entry("aws")));

        Launcher.Result empty = validate("-from-consul");
        assertThat(empty.out()).containsIgnoringWhitespaces("found no addresses");
        assertThat(empty.exit()).as(empty.all()).isEqualTo(exitIfEmpty);

        assertRejected(new Response(403, "Denied"), "status 403");
    }

    private void assertRejected(Response response, String... reasons) {
        cloud.overrides.put("/", response);
        cloud.overrides.put("/compute/v1/projects/shop/zones", response);
        Launcher.Result result = validate("-from-consul");
        assertThat(result.all().replaceAll("\\s+", " ")).contains(reasons).doesNotContain(SECRET);
        assertThat(result.exit()).isOne();
    }
}
