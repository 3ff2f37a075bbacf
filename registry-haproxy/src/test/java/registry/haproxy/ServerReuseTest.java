package registry.haproxy;

import static java.nio.charset.StandardCharsets.US_ASCII;
import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;
import static registry.testsupport.Waits.WAIT_MILLIS;

import java.io.IOException;
import java.net.InetAddress;
import java.net.Socket;
import java.util.Set;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/**
 * Tests that an HAProxy server that is changed at run time behaves like a server that is declared
 * in the configuration file.
 */
@Tag("verify")
final class ServerReuseTest extends ControllerFixture {
    private static String request(Socket client, String headers) throws IOException {
        client.getOutputStream()
                .write(("GET / HTTP/1.1\r\nHost: x\r\n" + headers + "\r\n").getBytes(US_ASCII));
        var response = new StringBuilder();
        while (!response.toString().matches("(?s).*\r\n\r\n...")) {
            int next = client.getInputStream().read();
            assertThat(next).as("response so far: %s", response).isNotNegative();
            response.append((char) next);
        }
        return response.toString();
    }

    @Test
    void privateConnectionDoesNotReachInstanceThatUsedSlotBefore() throws Exception {
        try (var old = new BackendServer("old");
                var second = new BackendServer("two");
                var third = new BackendServer("new")) {
            registry.put("web", "w", "", old.port());
            start(
                    web(
                            "slots: 2\nbackend: [http-reuse never]\nfrontend: [timeout http-keep-alive 1m]"));
            awaitUp(old);
            long version = loadedVersion();
            try (var client = new Socket(InetAddress.getLoopbackAddress(), frontend)) {
                assertThat(request(client, "")).endsWith("old");

                registry.put("web", "w", "", second.port());
                awaitUp(second);
                registry.put("web", "w", "", third.port());
                awaitUp(third);

                // Before HAProxy 3.2, the third instance needs a reload, which closes the
                // connection.
                if (loadedVersion() == version) {
                    assertThat(request(client, "")).endsWith("new");
                } else {
                    client.setSoTimeout(WAIT_MILLIS);
                    assertThat(client.getInputStream().read()).isNegative();
                }
            }
            assertThat(file()).contains("server srv2 ").doesNotContain("server srv3 ");
        }
    }

    @Test
    void reassignedSlotSetsCookieThatKeepsItsClients() throws Exception {
        try (var one = new BackendServer("one");
                var two = new BackendServer("two")) {
            start(
                    web(
                            "backend: [cookie SRV insert indirect nocache dynamic, dynamic-cookie-key k]"));
            await().until(() -> loadedVersion() > 0);
            registry.put("web", "w1", "", one.port());
            awaitUp(one);
            try (var client = new Socket(InetAddress.getLoopbackAddress(), frontend)) {
                String response = request(client, "");
                assertThat(response).containsPattern("SRV=\\w+");
                String cookie = response.replaceFirst("(?s).*(SRV=\\w+).*", "Cookie: $1\r\n");

                registry.put("web", "w2", "", two.port());
                await().until(() -> request(client, "").endsWith("two"));

                for (int count = 0; count < 4; count++) {
                    assertThat(request(client, cookie)).endsWith("one");
                }
            }
        }
    }

    private void awaitUp(BackendServer only) {
        await().until(() ->
                serving("web").equals(Set.of(only.port()))
                        && httpGet(frontend, "x", "/").startsWith("HTTP/1.1 200"));
    }
}
