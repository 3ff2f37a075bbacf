package registry.haproxy;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.within;
import static org.awaitility.Awaitility.await;

import java.io.IOException;
import java.net.Socket;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/** Tests that HAProxy divides the requests among the instances of a service in the configured proportions. */
@Tag("verify")
final class TrafficSplitTest extends ControllerFixture {
    private static final int SAMPLE_SIZE = 200;

    private String split(int percent) {
        return web("split: [{tags: [canary], percent: %d}]".formatted(percent));
    }

    private void awaitCanaryPercent(double expected) {
        await().untilAsserted(() -> assertThat(canaryPercent()).isCloseTo(expected, within(1.5)));
    }

    private double canaryPercent() throws IOException {
        int canary = 0;
        for (int request = 0; request < SAMPLE_SIZE; request++) {
            canary += httpGet(frontend, "x", "/").endsWith("canary") ? 1 : 0;
        }
        return 100.0 * canary / SAMPLE_SIZE;
    }

    @Test
    void keepsPercentagesWithoutReloadOrFailedRequest() throws Exception {
        try (var stable = new BackendServer("stable");
                var failing = new BackendServer("stable");
                var canary = new BackendServer("canary");
                var secondCanary = new BackendServer("canary")) {
            registry.put("web", "s1", "", stable.port());
            registry.put("web", "s2", "", failing.port());
            registry.putWith("web", "c1", canary.port(), "\"Tags\":[\"canary\"]");
            start(split(5));
            awaitUp(stable.port(), failing.port(), canary.port());
            long worker = processes().workers().iterator().next();
            awaitCanaryPercent(5);

            try (var load = new LoadClient(frontend, 200)) {
                // Each configuration change moves all traffic to the other subset.
                for (int percent : new int[] {100, 0, 100, 0}) {
                    controller.updateConfig(config(split(percent)));
                    awaitCanaryPercent(percent);
                }
                load.close();
                assertThat(load.failures()).isEmpty();
            }

            controller.updateConfig(config(split(20)));
            registry.putWith("web", "c2", secondCanary.port(), "\"Tags\":[\"canary\"]");
            await().until(() -> canaryPercent() > 0 && secondCanary.requests() > 0);
            awaitCanaryPercent(20);

            // The registry still lists this instance. Only HAProxy's check detects the failure.
            failing.kill();
            await().until(() -> status().contains("\"down\": 1"));
            awaitCanaryPercent(20);

            registry.remove("web", "s1");
            awaitCanaryPercent(100);
            assertThat(processes().workers()).containsExactly(worker);
        }
    }

    @Test
    void stickyClientLeavesSubsetWithZeroPercent() throws Exception {
        String cookies = "  backend: [cookie SRV insert indirect nocache dynamic, dynamic-cookie-key k]";
        try (var stable = new BackendServer("stable");
                var canary = new BackendServer("canary")) {
            registry.put("web", "s", "", stable.port());
            registry.putWith("web", "c", canary.port(), "\"Tags\":[\"canary\"]");
            start(split(100) + cookies);
            awaitUp(canary.port());
            try (Socket client = connect()) {
                String cookie = request(client, "/", "").replaceFirst("(?s).*(SRV=\\w+).*", "Cookie: $1\r\n");
                controller.updateConfig(config(split(1) + cookies));
                awaitUp(stable.port(), canary.port());
                assertThat(request(client, "/", cookie)).endsWith("canary");
                controller.updateConfig(config(split(0) + cookies));
                awaitServing(stable.port());
                assertThat(request(client, "/", cookie)).endsWith("stable");
            }
        }
    }

    @Test
    void subsetWithZeroPercentTakesOverWithoutFailedRequest() throws Exception {
        try (var stable = new BackendServer("stable");
                var canary = new BackendServer("canary")) {
            registry.put("web", "s", "", stable.port());
            registry.putWith("web", "c", canary.port(), "\"Tags\":[\"canary\"]");
            // Idle connections to the dead instance could use up a request's retries. See "Retries"
            // in docs/reference/haproxy.md.
            start(split(0) + "  backend: [option http-server-close]");
            awaitUp(stable.port());
            awaitServer(canary.port(), slot -> slot.isReserve() && slot.isUp());
            try (var load = new LoadClient(frontend, 100)) {
                await().until(() -> load.responsesFrom("stable") > 20);
                assertThat(canary.requests()).isZero();
                stable.kill();
                awaitServing(stable.port(), canary.port());
                await().until(() -> load.responsesFrom("canary") > 200);
                load.close();
                assertThat(load.failures()).isEmpty();
            }
        }
    }

    @Test
    void scalesRegisteredWeightsAbove256() throws Exception {
        try (var stable = new BackendServer("stable");
                var canary = new BackendServer("canary")) {
            registry.putWith("web", "s", stable.port(), "\"Weights\":{\"Passing\":900}");
            registry.putWith("web", "c", canary.port(), "\"Weights\":{\"Passing\":300}");
            start(web(""));
            awaitServing(stable.port(), canary.port());
            awaitCanaryPercent(25);
        }
    }
}
