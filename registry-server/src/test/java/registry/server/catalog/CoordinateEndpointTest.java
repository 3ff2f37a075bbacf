package registry.server.catalog;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;

import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.Test;
import registry.rpc.Credential;
import registry.rpc.ServerRequest;
import registry.server.TestRoutes;
import registry.server.TestServer;

class CoordinateEndpointTest {
    @AutoClose
    private final TestServer test = new TestServer();

    @Test
    void acceptsUpdateAndReturnsNoCoordinates() {
        test.register("{\"Node\":\"n1\",\"Address\":\"a\"}");
        byte[] update = "{\"Node\":\"n1\",\"Segment\":\"\",\"Coord\":{\"Vec\":[0]}}".getBytes(UTF_8);

        assertThat(TestServer.write(
                        test.server,
                        ServerRequest.of(TestRoutes.named("PUT /v1/coordinate/update"), Credential.NONE)
                                .withBody(update)))
                .isEmpty();

        assertThat(test.text("GET /v1/coordinate/nodes", "")).isEqualTo("[]");
        assertThat(test.get("GET /v1/coordinate/node/", "n1").status()).isEqualTo(404);
    }
}
