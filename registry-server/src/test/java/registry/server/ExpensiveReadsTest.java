package registry.server;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.nio.file.Path;
import java.time.Duration;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;
import registry.common.acl.Authorizer;
import registry.common.acl.CompiledPolicy;
import registry.common.acl.Rule;
import registry.common.limit.ClientQuota;
import registry.common.limit.ExpensiveWork;
import registry.rpc.ServerRequest;
import registry.server.config.AclConfig;
import registry.server.health.summary.HealthSummaryEndpoint;
import registry.server.txn.TxnEndpoint;

/** Verifies that reads are throttled per client if they examine many rows that the client's ACL token may not read. */
class ExpensiveReadsTest {
    private static final String FLOODER = "10.0.0.1 127.0.0.1";
    private static final String SAME_AGENT = "10.0.0.1 127.0.0.2";
    private static final Authorizer ANONYMOUS = new Authorizer(
            Authorizer.ANONYMOUS, CompiledPolicy.of(Rule.parse("key \"k/0\" { policy = \"read\" }"), false));

    private static TestServer test;

    @BeforeAll
    static void start() {
        test = new TestServer(
                Path.of("unused"), AclConfig.OFF, (_, secret) -> secret.isEmpty() ? ANONYMOUS : Authorizer.ALLOW_ALL);
        for (int i = 0; i < 300; i++) {
            String key = "k/" + i;
            String node = """
                    {"Node": "n%d", "Address": "x", "Service": {"Service": "web"},
                     "Checks": [{"CheckID": "c", "ServiceID": "web"}]}
                    """.formatted(i);
            test.as("root").put(key, "x");
            test.as("root").register(node);
        }
    }

    @AfterAll
    static void close() {
        test.close();
    }

    private static ServerRequest read(String method, String name, String... params) {
        return TestServer.query(method, name, 0, Duration.ZERO, params);
    }

    private static ServerRequest getTree(String prefix) {
        String txn = "{\"Ops\":[{\"KV\":{\"Verb\":\"get-tree\",\"Key\":\"%s\"}}]}";
        return read(TxnEndpoint.READ.name(), txn.formatted(prefix));
    }

    /**
     * Acquires all of the permits for expensive reads that {@code FLOODER} may hold, to simulate many concurrent reads
     * from that client.
     */
    private static ClientQuota.Permit occupy() throws InterruptedException {
        return ExpensiveWork.BY_CLIENT.acquire(FLOODER, Long.MAX_VALUE);
    }

    static Stream<ServerRequest> expensiveReads() {
        return Stream.of(
                getTree("k"),
                // The next two reads have small, cached responses. They are still expensive,
                // because computing their index visits every key with the prefix.
                read("GET /v1/kv/", "k", "recurse"),
                read("GET /v1/kv/", "k", "keys"),
                read("GET /v1/catalog/nodes", "", "filter=Node matches \"a{100}\""),
                read(HealthSummaryEndpoint.SUMMARY.name(), "", "service=web"));
    }

    @ParameterizedTest
    @MethodSource("expensiveReads")
    void expensiveReadWaitsOnlyForItsOwnClient(ServerRequest request) throws InterruptedException {
        TestServer.Pending throttled;
        try (var _ = occupy()) {
            throttled = test.callAsync(request.withClient(FLOODER));
            assertThat(throttled).isNotDone();
            assertThat(TestServer.get(test.callAsync(request.withClient(SAME_AGENT)))
                            .status())
                    .isEqualTo(200);
        }
        assertThat(TestServer.get(throttled).status()).isEqualTo(200);
        assertThat(test.server.tryQuery(request))
                .as("read on a selector thread")
                .isNull();
    }

    @Test
    void recomputingShortResponseIsThrottled() throws InterruptedException {
        ServerRequest nodes = read("GET /v1/catalog/nodes", "").withClient(FLOODER);
        TestServer.get(test.callAsync(nodes));
        assertThat(test.server.tryQuery(nodes)).isNotNull();
        test.as("root").register("{\"Node\": \"new\", \"Address\": \"x\"}");
        assertThat(test.server.tryQuery(nodes)).isNull();
        try (var _ = occupy()) {
            assertThat(test.callAsync(nodes)).isNotDone();
        }
    }

    @Test
    void cheapReadsNeedNoPermit() throws InterruptedException {
        try (var _ = occupy()) {
            // More than a hundred keys start with "k/1". Reading that prefix is still cheap,
            // because the ACL rules alone show that the caller may read none of them.
            for (ServerRequest request : new ServerRequest[] {read("GET /v1/kv/", "k/0"), getTree("k/1")}) {
                assertThat(TestServer.get(test.callAsync(request.withClient(FLOODER)))
                                .status())
                        .isEqualTo(200);
            }
        }
    }

    @Test
    void throttledReadEndsWhenItsClientDisconnects() throws InterruptedException {
        try (var _ = occupy()) {
            TestServer.Pending throttled = test.callAsync(getTree("k").withClient(FLOODER));
            throttled.abort();
            assertThatThrownBy(throttled::join).hasCauseInstanceOf(InterruptedException.class);
        }
    }
}
