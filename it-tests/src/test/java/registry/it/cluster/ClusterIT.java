package registry.it.cluster;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Assumptions;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import registry.it.Cluster;
import registry.it.Launcher;
import registry.it.Node;
import registry.testsupport.RequiresPrograms;

/** Tests the {@link Cluster} harness itself: network namespaces, injected network faults and cleanup. */
final class ClusterIT {

    /** A script that counts datagrams until its standard input is closed and no datagram is pending. */
    private static final String COUNT_DATAGRAMS_SCRIPT = """
            import select, socket, sys
            s = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
            s.bind(('0.0.0.0', 9))
            print('bound', flush=True)
            count = 0
            while s in select.select([s, sys.stdin], [], [])[0]:
                s.recv(9)
                count += 1
            print(count)
            """;

    private static final String SEND_DATAGRAMS_SCRIPT = """
            import socket
            s = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
            for i in range(200):
                s.sendto(b'x', ('%s', 9))
            """;
    private static final String CONNECT_SCRIPT = """
            import socket
            socket.create_connection(('%s', 99), 2)
            """;

    private static final String CONNECT_LATENCY_SCRIPT = """
            import socket, time
            began = time.monotonic()
            socket.create_connection(('%s', 99), 10)
            print(int((time.monotonic() - began) * 1000))
            """;
    private static final String DATAGRAM_LATENCY_SCRIPT = """
            import socket, time
            s = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
            s.bind(('0.0.0.0', 9))
            print('bound', flush=True)
            began = float(s.recv(99))
            print(int((time.monotonic() - began) * 1000))
            """;
    private static final String SEND_TIMESTAMP_SCRIPT = """
            import socket, time
            s = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
            s.sendto(str(time.monotonic()).encode(), ('%s', 9))
            """;

    @Test
    @RequiresPrograms("python3")
    void dropsPacketsOnlyInConfiguredDirection() throws Exception {
        try (Cluster cluster = Cluster.of(1).clients(1).prepare()) {
            Assumptions.assumeTrue(cluster.hasNetwork());
            Node one = cluster.node("s1");
            Node other = cluster.node("c1");
            assertThat(countDeliveredDatagrams(one, other)).isEqualTo(200);
            assertThat(canConnect(one, other)).isTrue();
            cluster.loseEverywhere(20);
            assertThat(countDeliveredDatagrams(one, other)).isBetween(120, 190);
            cluster.isolate(one);
            assertThat(countDeliveredDatagrams(one, other)).isZero();
            assertThat(countDeliveredDatagrams(other, one)).isZero();
            cluster.heal();
            cluster.cut(one, other);
            assertThat(countDeliveredDatagrams(one, other)).isZero();
            assertThat(countDeliveredDatagrams(other, one)).isEqualTo(200);
            cluster.heal();
            cluster.blockUdp();
            assertThat(countDeliveredDatagrams(one, other)).isZero();
            assertThat(canConnect(one, other)).isTrue();
        }
    }

    @Tag("soak")
    @Test
    void delaysPacketsInBothDirections() throws Exception {
        try (Cluster cluster = Cluster.of(1).clients(2).prepare()) {
            Assumptions.assumeTrue(cluster.hasNetwork());
            Node slow = cluster.node("s1");
            Node one = cluster.node("c1");
            Node other = cluster.node("c2");
            cluster.delay(slow, Duration.ofMillis(300));
            assertThat(connectLatencyMillis(one, slow)).isGreaterThanOrEqualTo(600);
            assertThat(connectLatencyMillis(slow, one)).isGreaterThanOrEqualTo(600);
            assertThat(datagramLatencyMillis(one, slow)).isGreaterThanOrEqualTo(300);
            assertThat(datagramLatencyMillis(slow, one)).isGreaterThanOrEqualTo(300);
            await().until(() -> connectLatencyMillis(one, other) < 300);
            cluster.delay(slow, Duration.ofMillis(100));
            await().until(() -> connectLatencyMillis(one, slow) < 600);
            cluster.heal();
            await().until(() -> connectLatencyMillis(one, slow) < 100);
            await().until(() -> datagramLatencyMillis(slow, one) < 100);
        }
    }

    @Tag("soak")
    @Test
    void nodesUseLoopbackWithoutNetworkNamespaces() throws Exception {
        try (Cluster cluster = Cluster.of(1).clients(1).onLoopback().start()) {
            assertThat(cluster.hasNetwork()).isFalse();
            cluster.awaitMembers(2);
            cluster.node("c1").put("/v1/kv/it", "over the loopback");
            assertThat(cluster.node("s1").get("/v1/kv/it?raw").text()).isEqualTo("over the loopback");
            assertThatThrownBy(cluster::heal).isInstanceOf(IllegalStateException.class);
        }
    }

    /**
     * The harness must release a cluster's processes, directories and network namespaces if the test JVM is killed, as
     * happens when a build is aborted.
     */
    @Tag("soak")
    @Test
    void releasesAllResourcesWhenTestProcessIsKilled() throws Exception {
        Process test = new ProcessBuilder(
                        ProcessHandle.current().info().command().orElseThrow(),
                        "--enable-native-access=ALL-UNNAMED",
                        "-Dregistry.home=" + Launcher.home(),
                        "-cp",
                        System.getProperty("java.class.path"),
                        KilledTestProcess.class.getName())
                .redirectError(ProcessBuilder.Redirect.DISCARD)
                .start();
        List<String> resourcePaths;
        try (var stdout = test.inputReader(UTF_8)) {
            resourcePaths = List.of(String.valueOf(stdout.readLine()).split(" "));
            assertThat(resourcePaths).hasSizeGreaterThanOrEqualTo(3).allMatch(ClusterIT::exists);
        } finally {
            test.destroyForcibly().waitFor();
        }
        await().until(() -> resourcePaths.stream().noneMatch(ClusterIT::exists));
    }

    private static boolean exists(String path) {
        return Files.exists(Path.of(path));
    }

    /** A test process that starts a node, prints the paths of the resources that it created, and waits to be killed. */
    static final class KilledTestProcess {
        public static void main(String[] args) throws Exception {
            Cluster cluster = Cluster.of(1).disks(64).prepare();
            Node node = cluster.node("s1");
            node.spawn();
            System.out.printf(
                    "/proc/%d %s %s %s%n",
                    node.agent().pid(),
                    node.agent().directory(),
                    node.agent().dataDir().getParent(),
                    String.join("", node.commandPrefix()).replaceFirst(".*=", ""));
            Thread.currentThread().join();
        }
    }

    /** Sends 200 datagrams in one direction and returns how many arrive. */
    private static int countDeliveredDatagrams(Node from, Node to) throws Exception {
        return runSenderAndReceiver(from, SEND_DATAGRAMS_SCRIPT, to, COUNT_DATAGRAMS_SCRIPT);
    }

    /** Returns the one-way latency of a datagram in milliseconds. */
    private static int datagramLatencyMillis(Node from, Node to) throws Exception {
        return runSenderAndReceiver(from, SEND_TIMESTAMP_SCRIPT, to, DATAGRAM_LATENCY_SCRIPT);
    }

    private static int runSenderAndReceiver(Node from, String senderScript, Node to, String receiverScript)
            throws Exception {
        var command = new ArrayList<>(to.commandPrefix());
        command.addAll(List.of("python3", "-c", receiverScript));
        Process receiver = new ProcessBuilder(command)
                .redirectError(ProcessBuilder.Redirect.DISCARD)
                .start();
        try (var stdout = receiver.inputReader(UTF_8)) {
            assertThat(stdout.readLine()).isEqualTo("bound");
            runInNamespace(from, "python3 -c \"%s\"".formatted(senderScript.formatted(to.address())));
            receiver.getOutputStream().close();
            return Integer.parseInt(stdout.readLine());
        } finally {
            receiver.destroyForcibly();
        }
    }

    /** Returns how many milliseconds it takes to establish a TCP connection. */
    private static int connectLatencyMillis(Node from, Node to) throws Exception {
        try (var listener = to.listen(99)) {
            String shellCommand = "python3 -c \"%s\"".formatted(CONNECT_LATENCY_SCRIPT.formatted(to.address()));
            return Integer.parseInt(runInNamespace(from, shellCommand).out().strip());
        }
    }

    /** Returns whether a TCP connection can be established. */
    private static boolean canConnect(Node from, Node to) throws Exception {
        try (var listener = to.listen(99)) {
            return runInNamespace(from, "python3 -c \"%s\"".formatted(CONNECT_SCRIPT.formatted(to.address())))
                            .exit()
                    == 0;
        }
    }

    private static Launcher.Result runInNamespace(Node node, String shellCommand) {
        var command = new ArrayList<>(node.commandPrefix());
        command.addAll(List.of("sh", "-c", shellCommand));
        return Launcher.run(command, Map.of(), "");
    }
}
