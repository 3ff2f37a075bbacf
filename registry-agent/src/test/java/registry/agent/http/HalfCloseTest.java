package registry.agent.http;

import static org.assertj.core.api.Assertions.assertThat;
import static registry.testsupport.Waits.awaitWakeUp;

import java.io.IOException;
import java.net.InetAddress;
import java.net.Socket;
import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import registry.common.client.UnixSocket;
import registry.common.tls.TlsFile;
import registry.common.tls.TlsFiles;
import registry.rpc.ServerRequest;

/**
 * Tests which requests get a response after the client has half-closed its connection. The agent cannot distinguish a
 * half-close from a close, so these tests also cover the cost of a close.
 */
class HalfCloseTest {
    private static final String BLOCKING_QUERY = "/v1/catalog/nodes?index=7";

    @TempDir
    Path dir;

    @AutoClose
    private TestApi api;

    @BeforeEach
    void start() throws Exception {
        String settings = """
                {"ports": {"https": 1}, "cert_file": "%s", "key_file": "%s",
                 "addresses": {"http": "127.0.0.1 unix://%s"}, "service": {"name": "web"}}
                """.formatted(file("server.pem"), file("server.key"), dir.resolve("s"));
        api = TestApi.start(settings, /* isServer= */ false);
    }

    private static Path file(String name) throws Exception {
        return Path.of(HalfCloseTest.class.getResource("tls/" + name).toURI());
    }

    private Wire connect(String transport) throws Exception {
        return switch (transport) {
            case "tls" -> {
                Socket socket = new TlsFiles(new TlsFile("ca", file("ca.pem")), null, null)
                        .load(TlsFiles.Trust.CA)
                        .context()
                        .getSocketFactory()
                        .createSocket(InetAddress.getLoopbackAddress(), api.http.securePort());
                yield new Wire(socket);
            }
            case "unix" -> new Wire(new UnixSocket(dir.resolve("s")));
            default -> api.wire();
        };
    }

    private void awaitBlockedReads(int count) {
        awaitWakeUp().until(() -> api.servers.blocked.size() == count);
    }

    /** Half-closes the connection of a blocking query, and waits until its handler has returned. */
    private void assertEndsWithoutResponse(Wire wire) throws IOException {
        awaitWakeUp().until(() -> api.http.blockingQueries.used() > 0);
        wire.socket.shutdownOutput();
        assertThat(wire.rest()).isEmpty();
        awaitWakeUp().until(() -> api.http.blockingQueries.used() == 0);
    }

    /** Returns the forwarded reads, which are streamed, unlike the agent's lookups of tokens. */
    private List<ServerRequest> reads() {
        return api.servers.requests.stream().filter(ServerRequest::streamed).toList();
    }

    @ParameterizedTest
    @ValueSource(strings = {"tcp", "tls", "unix"})
    void closesBlockingQueryOnEachTransport(String transport) throws Exception {
        try (Wire wire = connect(transport)) {
            wire.get("/v1/kv/tree?recurse&index=7");
            awaitBlockedReads(1);
            assertEndsWithoutResponse(wire);
        }
        assertThat(reads()).hasSize(1);
    }

    @ParameterizedTest
    @ValueSource(
            strings = {
                "/v1/health/service/web?index=7&filter=Node.Node==a",
                "/v1/health/service/web?index=7&stale",
                "/v1/health/service/web?index=7&cached",
                "/v1/health/service/web?index=7&dc=dc2",
                "/v1/acl/policies?index=7",
                "/v1/peerings?index=7"
            })
    void doesNotRepeatForwardedQuery(String target) throws IOException {
        api.servers.datacenters = List.of("dc2");
        try (Wire wire = api.wire()) {
            wire.get(target);
            awaitBlockedReads(1);
            assertEndsWithoutResponse(wire);
        }
        assertThat(reads()).hasSize(1);
    }

    /** With {@code max_stale}, the cached response is too old by the time that the wait ends. */
    @ParameterizedTest
    @ValueSource(strings = {"cached", "cached&max_stale=1ms", "stale&dc=dc2"})
    void doesNotReadAfterWaitingInCache(String options) throws IOException {
        api.servers.datacenters = List.of("dc2");
        String target = "/v1/health/service/web?" + options;
        assertThat(api.send("GET", target).status()).isEqualTo(200);
        try (Wire wire = api.wire()) {
            wire.get(target + "&index=7");
            assertEndsWithoutResponse(wire);
        }
        assertThat(reads()).filteredOn(read -> read.minIndex() == 0).hasSize(1);
    }

    @Test
    void closesQueriesOfAgentState() throws IOException {
        String hash = api.send("GET", "/v1/agent/service/web").header("X-Consul-Contenthash");
        for (String target : List.of("/v1/agent/service/web?hash=" + hash, "/v1/event/list?index=1")) {
            try (Wire wire = api.wire()) {
                wire.get(target);
                assertEndsWithoutResponse(wire);
            }
        }
    }

    @ParameterizedTest
    @ValueSource(
            strings = {
                "Content-Length: 1\r\n\r\nx",
                "Transfer-Encoding: chunked\r\n\r\n1\r\nx\r\n0\r\nTrailer: a\r\n\r\n"
            })
    void closesBlockingQueryWithBody(String rest) throws IOException {
        try (Wire wire = api.wire()) {
            wire.send("GET " + BLOCKING_QUERY + " HTTP/1.1\r\nHost: localhost\r\n" + rest);
            assertEndsWithoutResponse(wire);
        }
    }

    @ParameterizedTest
    @ValueSource(strings = {BLOCKING_QUERY, BLOCKING_QUERY + "&cached", "/v1/event/list?index=1"})
    void servesRequestsThatArePipelinedBehindBlockingQuery(String target) throws IOException {
        assertThat(api.send("GET", "/v1/catalog/nodes?cached").status()).isEqualTo(200);
        try (Wire wire = api.wire()) {
            wire.get(target);
            wire.request("PUT", "/v1/kv/a", new byte[3]);
            wire.socket.shutdownOutput();
            assertThat(wire.response().status()).isEqualTo(200);
            assertThat(wire.response().text()).isEqualTo("true");
        }
    }

    /** The servers delay each read, so that the half-close arrives before the response. */
    @ParameterizedTest
    @ValueSource(
            strings = {
                "/v1/catalog/nodes?filter=Node==a",
                "/v1/catalog/nodes?hash=a",
                "/v1/query/q/execute?index=7",
                "/v1/query/q/explain?index=7",
                "/v1/snapshot?index=7",
                "/v1/health/summary?index=7"
            })
    void respondsToDelayedReadThatCannotBlock(String target) throws IOException {
        api.servers.busy = true;
        try (Wire wire = api.wire()) {
            wire.get(target);
            awaitBlockedReads(1);
            api.servers.busy = false;
            wire.socket.shutdownOutput();
            // Only some of these reads are repeated after the interrupt. The others fail.
            assertThat(wire.response().status()).isEqualTo(target.matches(".*(filter|/query/).*") ? 200 : 500);
        }
    }

    @ParameterizedTest
    @ValueSource(
            strings = {
                "/v1/agent/services?index=7",
                "/v1/agent/service/web?index=7",
                "/v1/event/list?hash=a",
                "/v1/agent/monitor?index=7"
            })
    void respondsToLocalReadThatCannotBlock(String target) throws IOException {
        try (Wire wire = api.wire()) {
            wire.get(target);
            wire.socket.shutdownOutput();
            assertThat(wire.response().status()).isEqualTo(200);
        }
    }
}
