package orders;

import static org.junit.jupiter.api.Assertions.assertEquals;

import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpRequest.BodyPublishers;
import java.net.http.HttpResponse.BodyHandlers;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.RegisterExtension;
import registry.test.TestCluster;

class OrdersTest {
    @RegisterExtension static final TestCluster cluster = TestCluster.of(3);

    @BeforeEach
    void resetCluster() {
        cluster.reset();
    }

    @Test
    void acceptsOrdersAfterLeaderFailure(URI registry) throws Exception {
        assertEquals(200, order("tea", registry));
        cluster.awaitLeader().kill();
        assertEquals(200, order("coffee", registry));
    }

    /** Stands in for your application code. */
    private static int order(String item, URI registry) throws Exception {
        URI key = registry.resolve("/v1/kv/orders/" + item);
        var put = HttpRequest.newBuilder(key).PUT(BodyPublishers.noBody()).build();
        return HttpClient.newHttpClient().send(put, BodyHandlers.discarding()).statusCode();
    }
}
