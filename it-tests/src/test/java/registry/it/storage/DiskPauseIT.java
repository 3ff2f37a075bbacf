package registry.it.storage;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;
import static org.junit.jupiter.api.Assumptions.assumeTrue;
import static registry.testsupport.Waits.WAIT_TIMEOUT;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;
import org.junit.jupiter.api.io.TempDir;
import registry.it.faults.Workload;
import registry.it.fixture.Cluster;
import registry.it.fixture.Launcher;
import registry.it.fixture.Node;
import registry.it.fixture.NodeLogs;

/** Verifies that a lock holder does not notice a pause of the storage that all servers share. */
@ExtendWith(NodeLogs.class)
final class DiskPauseIT {
    /** Longer than a write's timeout, and than twice the TTL of the lock's session. */
    private static final Duration PAUSE = Duration.ofSeconds(45);

    /** Clients whose pending writes exceed the quota for small writes on every agent. */
    private static final class Writers extends Workload {
        private static final int PER_AGENT = 90;
        private static final byte[] VALUE = new byte[15_000];
        private static final Duration INTERVAL = Duration.ofSeconds(1);

        final AtomicInteger acknowledged = new AtomicInteger();

        Writers(List<Node> agents) {
            super(WAIT_TIMEOUT);
            for (int i = 0; i < PER_AGENT * agents.size(); i++) {
                addWorker(agents.get(i % agents.size()).client().agent(), client -> {
                    try {
                        if (client.put("/v1/kv/other", VALUE, WAIT_TIMEOUT).isOk()) {
                            acknowledged.incrementAndGet();
                        }
                    } catch (IOException ignored) {
                        // Writes are expected to fail during the pause.
                    }
                    Thread.sleep(INTERVAL);
                });
            }
        }

        @Override
        public List<String> violations() {
            return List.of();
        }
    }

    @Test
    void lockKeepsItsJobRunningWhileAllDisksPause(@TempDir Path directory) throws Exception {
        try (Cluster cluster = Cluster.of(3).clients(1).disks(128).start()) {
            assumeTrue(cluster.hasNetwork());
            Node client = cluster.node("c1");
            Node leader = cluster.awaitLeader();
            leader.put("/v1/agent/check/register", "{\"Name\":\"app\",\"TTL\":\"10m\",\"Status\":\"passing\"}");
            await().until(() -> leader.get("/v1/health/state/passing").text().contains("\"app\""));
            Path output = directory.resolve("output");
            Process lock = startLock(client, output);
            try (var writers = new Writers(List.of(client, leader))) {
                await().until(() -> Files.readString(output).contains("started"));
                String abandoned = client.putJson("/v1/session/create", "{\"TTL\":\"10s\"}")
                        .path("ID")
                        .asString();

                cluster.servers().forEach(Node::hangDisk);
                try {
                    // The update of the check stalls the leader's disk while the Raft log is idle.
                    leader.put("/v1/agent/check/pass/app", "");
                    await().until(() -> leader.agent().log().contains("disk write is stalled"));
                    writers.start();
                    boolean hasExited = lock.waitFor(PAUSE);
                    assertThat(hasExited).as(Files.readString(output)).isFalse();
                    assertThat(writers.acknowledged).hasValue(0);
                    assertThat(leader.agent().log()).doesNotContain("transferring leadership");
                } finally {
                    cluster.servers().forEach(Node::resumeDisk);
                }

                await().until(() -> writers.acknowledged.get() > 0);
                writers.stop();
                await().until(() ->
                        client.get("/v1/session/info/" + abandoned).text().equals("[]"));
                lock.getOutputStream().close();
                int exit = Launcher.awaitExit(lock, WAIT_TIMEOUT);
                assertThat(output).hasContent("started\nfinished\n");
                assertThat(exit).isZero();
            } finally {
                lock.destroy();
            }
        }
    }

    /** Starts a job that runs until its standard input is closed. */
    private static Process startLock(Node agent, Path output) throws IOException {
        var builder = new ProcessBuilder(
                        Launcher.registry().toString(),
                        "lock",
                        "-http-addr=" + agent.agent().http(),
                        "-pass-stdin",
                        "job",
                        "echo started; cat; echo finished")
                .redirectErrorStream(true)
                .redirectOutput(output.toFile());
        Launcher.removeConsulVariables(builder);
        builder.environment().put("SHELL", "/bin/sh");
        return builder.start();
    }
}
