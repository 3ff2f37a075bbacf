package registry.it.limits;

import static java.nio.charset.StandardCharsets.US_ASCII;
import static java.util.concurrent.TimeUnit.MINUTES;
import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.io.OutputStream;
import java.io.UncheckedIOException;
import java.net.InetAddress;
import java.net.Socket;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.Random;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;
import java.util.concurrent.Executors;
import java.util.concurrent.atomic.AtomicLong;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import registry.common.client.RegistryClient;
import registry.it.fixture.AgentPorts;
import registry.it.fixture.AgentProcess;

/**
 * Tests agents under a load that would exhaust their memory or file descriptors. The load must neither crash an agent
 * nor block other HTTP clients.
 */
final class OverloadIT {
    /** The number of keys under {@code tree/}. Each entry is about 530 KB when encoded as JSON. */
    private static final int KEYS = 40;

    private static final Executor THREADS = Executors.newVirtualThreadPerTaskExecutor();

    private AgentProcess server;
    private AgentProcess client;

    @AfterEach
    void stop() {
        Stream.of(client, server).filter(Objects::nonNull).forEach(AgentProcess::close);
    }

    private void startServerAndClient() {
        AgentPorts ports = AgentPorts.free();
        server = AgentProcess.agent()
                .ports(ports)
                .environment("REGISTRY_HEAP", "160m")
                .start();
        client = AgentProcess.agent()
                .with("node_name", "c1")
                .with("server", false)
                .without("bootstrap_expect")
                .with("retry_join", List.of("127.0.0.1:" + ports.gossip()))
                .environment("REGISTRY_HEAP", "96m")
                .start();
    }

    /** Concurrent reads of a large key tree must not exhaust the memory of an agent or prevent writes. */
    @Tag("soak")
    @Test
    void servesWritesDuringManyLargeReads() throws Exception {
        startServerAndClient();
        writeTree();
        List<CompletableFuture<Long>> readers = new ArrayList<>();
        for (int n = 0; n < 24; n++) {
            AgentProcess agent = n % 2 == 0 ? client : server;
            readers.add(CompletableFuture.supplyAsync(() -> downloadTree(agent), THREADS));
        }
        try (var stalled = new Socket(InetAddress.getLoopbackAddress(), client.httpPort())) {
            stalled.getOutputStream().write("GET /v1/kv/tree/?recurse HTTP/1.1\r\nHost: x\r\n\r\n".getBytes(US_ASCII));
            for (int n = 0; n < 10; n++) {
                server.put("/v1/kv/other", new byte[1000]);
                assertThat(client.get("/v1/agent/self").status()).isEqualTo(200);
            }
        }
        for (CompletableFuture<Long> reader : readers) {
            assertThat(reader.get(3, MINUTES)).isEqualTo(downloadTree(server));
        }
        assertAlive();
    }

    private void writeTree() throws Exception {
        var values = new Random(1);
        for (int n = 0; n < KEYS; n++) {
            byte[] value = new byte[400_000];
            values.nextBytes(value);
            client.put("/v1/kv/tree/" + n, value);
        }
    }

    /** Downloads the whole tree and returns its size in bytes. Fails if the response is truncated. */
    private static long downloadTree(AgentProcess agent) {
        var size = new AtomicLong();
        var counted = new OutputStream() {
            @Override
            public void write(int b) {
                size.incrementAndGet();
            }

            @Override
            public void write(byte[] bytes, int from, int length) {
                size.addAndGet(length);
            }
        };
        try {
            RegistryClient.Response response = agent.client().download("/v1/kv/tree/?recurse", counted);

            assertThat(response.status()).as(response::text).isEqualTo(200);
            return size.get();
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    private void assertAlive() {
        assertThat(server.isAlive()).as(server::logTail).isTrue();
        assertThat(client.isAlive()).as(client::logTail).isTrue();
    }

    /**
     * Client connections must not use up the file descriptors that the database needs. The server exits if its database
     * cannot open a file.
     */
    @Test
    void reservesFileDescriptorsForDatabase() throws Exception {
        var lowFileLimit = List.of("sh", "-c", "ulimit -n 256; exec \"$@\"", "sh");
        AgentPorts ports = AgentPorts.free();
        List<Socket> idle = new ArrayList<>();
        try (AgentProcess agent = AgentProcess.agent()
                        .ports(ports)
                        .commandPrefix(lowFileLimit)
                        .start();
                HttpClient writer = HttpClient.newHttpClient()) {
            byte[] value = new byte[400_000];
            new Random(1).nextBytes(value);
            HttpRequest put = HttpRequest.newBuilder(URI.create("http://" + agent.http() + "/v1/kv/a"))
                    .version(HttpClient.Version.HTTP_1_1)
                    .PUT(HttpRequest.BodyPublishers.ofByteArray(value))
                    .build();
            while (idle.size() < 600) {
                int httpOrServer = idle.size() % 2 == 0 ? ports.http() : ports.rpc();
                idle.add(new Socket(InetAddress.getLoopbackAddress(), httpOrServer));
            }
            // The writer connects only after all idle connections are open. Otherwise, its connection would be the
            // oldest one from this address, and a new idle connection could evict it.
            for (int n = 0; n < 20; n++) {
                assertThat(writer.send(put, HttpResponse.BodyHandlers.ofString())
                                .body())
                        .isEqualTo("true");
            }
        } finally {
            for (Socket socket : idle) {
                socket.close();
            }
        }
    }
}
