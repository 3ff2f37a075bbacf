package registry.haproxy;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import java.time.Duration;
import java.util.Collections;
import java.util.concurrent.Callable;
import java.util.concurrent.Executors;
import javax.net.ServerSocketFactory;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/** Causes failures in a real HAProxy, and checks the cause in the status report. */
@Tag("verify")
final class FailureCauseTest extends ControllerFixture {
    @Test
    void reportsFailedTlsHandshake() throws Exception {
        TestCertificate.write(directory.resolve("both.pem"), directory.resolve("ca.pem"));
        ServerSocketFactory tls =
                TestCertificate.context(directory.resolve("both.pem")).getServerSocketFactory();
        try (var web = new BackendServer("web", tls, Duration.ZERO)) {
            registry.put("web", "w", "127.0.0.1", web.port());
            start(web("server_tls: {ca: ca.pem, name: another.example.org}"));
            await().untilAsserted(() -> assertThat(status()).contains("TLS handshake failed"));
        }
    }

    @Test
    void reportsOverloadWhenRequestsTimeOutInQueue() throws Exception {
        try (var web = new BackendServer("web")) {
            registry.put("web", "w", "127.0.0.1", web.port());
            start(web("server_options: maxconn 1\nbackend: [timeout queue 2s, timeout server 1h]"));
            awaitUp(web.port());
            var slow = sendSlowRequestTo(web);
            awaitCause("overloaded, timed out in the queue");
            web.release();
            assertThat(slow.get()).endsWith("web");
        }
    }

    @Test
    void reportsBackendWithoutInstances() throws Exception {
        start(web(""));
        awaitCause("no instance accepted the request");
    }

    @Test
    void reportsRefusedConnection() throws Exception {
        registry.put("web", "w", "127.0.0.1", RealHaproxy.freePort());
        start("web: {bind: '127.0.0.1:%d', check: {type: none}, backend: [retries 0]}".formatted(frontend));
        awaitCause("connection failed");
    }

    /** Sends requests until the report has this cause. */
    private void awaitCause(String cause) {
        Callable<String> request = () -> httpGet(frontend, "x", "/");
        await().ignoreExceptions().untilAsserted(() -> {
            try (var clients = Executors.newVirtualThreadPerTaskExecutor()) {
                clients.invokeAll(Collections.nCopies(5, request));
            }
            assertThat(controller.report().at("/services/0/failureCause").asString())
                    .isEqualTo(cause);
        });
    }
}
