package registry.it.cluster;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.io.InputStream;
import java.net.URI;
import java.nio.charset.StandardCharsets;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.RegisterExtension;
import registry.test.ServiceInstance;
import registry.test.TestClusterExtension;

@Tag("core")
final class ExampleIT {
    @RegisterExtension
    static final TestClusterExtension cluster = TestClusterExtension.of(3);

    @BeforeEach
    void resetCluster() {
        cluster.reset();
    }

    @Test
    void clientsKeepWorkingWhenLeaderIsKilled(URI registry) throws IOException {
        cluster.agent("c1").registerService("web", 80);

        cluster.awaitLeader().kill();
        cluster.putKey("color", "blue");

        assertThat(get(registry, "/v1/kv/color?raw")).isEqualTo("blue");
        assertThat(get(registry, "/v1/health/service/web?passing")).contains("\"Node\":\"c1\"");
    }

    @Test
    void failedInstanceIsNotDiscovered(URI registry) throws IOException {
        ServiceInstance first = cluster.agent("c1").registerInstance("web", "web-1", 8081);
        cluster.agent("c1").registerInstance("web", "web-2", 8082);
        String healthy = "/v1/health/service/web?passing";

        first.fail();
        assertThat(get(registry, healthy)).contains("web-2").doesNotContain("web-1");

        first.recover();
        assertThat(get(registry, healthy)).contains("web-1", "web-2");
    }

    /** Stands in for your application code. */
    private static String get(URI registry, String path) throws IOException {
        try (InputStream body = registry.resolve(path).toURL().openStream()) {
            return new String(body.readAllBytes(), StandardCharsets.UTF_8);
        }
    }
}
