package registry.haproxy;

import static java.nio.charset.StandardCharsets.UTF_8;
import static java.util.concurrent.TimeUnit.SECONDS;
import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;
import static registry.testsupport.Waits.WAIT_SECONDS;
import static registry.testsupport.Waits.awaitWakeUp;

import java.net.Socket;
import java.nio.file.Files;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import registry.api.HaproxyReport;
import registry.api.json.Json;

/**
 * Tests replacing and renaming a service. Clients must be able to finish their requests, and the old backend must not
 * keep the new configuration from loading.
 */
@Tag("verify")
final class RemovedServiceTest extends ControllerFixture {
    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void clientsOfAReplacedServiceFinishTheirRequests(boolean byRestart) throws Exception {
        String service = "%s: {route: {frontend: entrance}, drain: 10m}";

        try (var blue = new BackendServer("blue");
                var green = new BackendServer("green")) {
            registry.put("blue", "b", "127.0.0.1", blue.port());
            registry.put("green", "g", "127.0.0.1", green.port());
            start(config(service.formatted("blue")));
            await().until(() -> status().contains("\"inSync\": true"));
            try (Socket idle = connect()) {
                assertThat(request(idle, "/", "")).endsWith("blue");
                CompletableFuture<String> running = sendSlowRequest();
                await().until(() -> blue.requests() == 2);
                if (byRestart) {
                    controller.detach();
                    start(config(service.formatted("green")));
                } else {
                    controller.updateConfig(config(service.formatted("green")));
                }
                await().until(() -> status().contains("\"reloads\": 1"));
                assertThat(httpGet(frontend, "x", "/")).endsWith("green");
                assertThat(request(idle, "/", "")).startsWith("HTTP/1.1 200").endsWith("green");
                await().until(() -> Json.read(status().getBytes(UTF_8), HaproxyReport.class)
                        .transitionalServices()
                        .equals(List.of("blue")));
                blue.release();
                assertThat(running.get(WAIT_SECONDS, SECONDS)).endsWith("blue");
                await().until(() -> !status().contains("\"blue\""));
            }
        }
    }

    @Test
    void removedServiceKeepsItsDrainTimeAcrossARestart() throws Exception {
        String old = "old: {mode: tcp, bind: '127.0.0.1:%d', drain: 5s}\nweb: {}".formatted(frontend);
        try (var one = new BackendServer("one")) {
            registry.put("old", "o1", "127.0.0.1", one.port());
            start(old);
            await().until(() -> status().contains("\"inSync\": true"));
            try (Socket client = connect()) {
                assertThat(request(client, "/", "")).endsWith("one");
                controller.updateConfig(config("web: {}"));
                awaitWakeUp().until(() -> serving("old").isEmpty());
                controller.detach();
                assertThat(request(client, "/", "")).endsWith("one");
                start("web: {}");
                assertThat(client.getInputStream().read()).isNegative();
            }
        }
    }

    @Test
    void renamedServiceKeepsItsCheckStateAndTheOldBackendIsDroppedAfterDrain() throws Exception {
        String service =
                "%s: {service: db, mode: tcp, bind: '127.0.0.1:%d', drain: 1s, check: {path: /health, timeout: 1h}}";
        try (var one = new BackendServer("one")) {
            registry.put("db", "d1", "127.0.0.1", one.port());
            start(service.formatted("web", frontend));
            awaitSavedState(one.port(), slot -> slot.isUp());
            one.stallChecks();
            try (Socket client = connect()) {
                assertThat(request(client, "/", "")).endsWith("one");
                controller.updateConfig(config(service.formatted("renamed", frontend)));
                await().until(() -> serving("renamed").contains(one.port()));
                assertThat(httpGet(frontend, "x", "/")).endsWith("one");
                assertThat(client.getInputStream().read()).isNegative();
            }
            one.release();
            awaitWakeUp().until(() -> !file().contains("backend web"));
        }
    }

    @Test
    void removedBackendThatHaproxyRejectsDoesNotBlockTheNewConfiguration() throws Exception {
        TestCertificate.write(directory.resolve("both.pem"), directory.resolve("ca.pem"));
        registry.put("old", "o1", "127.0.0.1", 20001);
        registry.put("web", "w1", "127.0.0.1", 20002);
        start("old: {bind: '127.0.0.1:%d', server_tls: {ca: ca.pem}}".formatted(frontend));
        await().until(() -> serving("old").contains(20001));
        Files.delete(directory.resolve("ca.pem"));
        controller.updateConfig(config(web("")));
        awaitServing(20002);
    }
}
