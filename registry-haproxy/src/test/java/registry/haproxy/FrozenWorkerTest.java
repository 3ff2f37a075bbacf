package registry.haproxy;

import static java.nio.charset.StandardCharsets.US_ASCII;
import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import java.net.InetAddress;
import java.net.Socket;
import java.util.HashMap;
import java.util.Map;
import java.util.Set;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import registry.testsupport.RequiresPrograms;

/**
 * Tests the handover of a {@code single_writer} service while an old worker is frozen. That worker may still be
 * connected to the previous writer, so the new writer must not be enabled yet.
 */
@Tag("verify")
@RequiresPrograms("kill")
final class FrozenWorkerTest extends ControllerFixture {
    @Test
    void closesConnectionsInOtherWorkersAndWithholdsNewWriter() throws Exception {
        try (var first = new BackendServer("one");
                var second = new BackendServer("two")) {
            registry.put("web", "w1", "", first.port());
            registry.put("web", "w2", "", second.port());
            start("web: {mode: tcp, bind: '127.0.0.1:%d', single_writer: true}".formatted(frontend));
            awaitServing(first.port());
            Map<Long, Socket> clients = new HashMap<>();
            for (int count = 0; count < 2; count++) {
                long worker = processes().workers().iterator().next();
                clients.put(worker, connectToWriter());
                master().reload();
                await().until(() -> processes().old().contains(worker)
                        && !processes().workers().isEmpty()
                        && loadedVersion() > 0);
            }

            // Freeze the old worker that registry-haproxy queries first. The other old worker must still be processed.
            long frozen = processes().old().iterator().next();
            signal("-STOP", frozen);
            try {
                registry.remove("web", "w1");
                for (long worker : clients.keySet()) {
                    if (worker != frozen) {
                        assertThat(clients.get(worker).getInputStream().readAllBytes())
                                .asString(US_ASCII)
                                .endsWith("one");
                    }
                }
                await().until(() -> controller.report().hasNonNull("problem"));
                assertThat(serving("web")).isEmpty();
            } finally {
                signal("-CONT", frozen);
            }

            await().until(() -> serving("web").equals(Set.of(second.port())));
            for (Socket client : clients.values()) {
                client.close();
            }
        }
    }

    /**
     * Opens a connection through HAProxy and sends a request. Returns the connection after the first byte of the
     * response has arrived.
     */
    private Socket connectToWriter() throws Exception {
        var client = new Socket(InetAddress.getLoopbackAddress(), frontend);
        client.setSoTimeout(40_000);
        client.getOutputStream().write("GET / HTTP/1.1\r\nHost: x\r\n\r\n".getBytes(US_ASCII));
        assertThat(client.getInputStream().read()).isEqualTo('H');
        return client;
    }

    private static void signal(String signal, long pid) throws Exception {
        assertThat(new ProcessBuilder("kill", signal, Long.toString(pid))
                        .start()
                        .waitFor())
                .isZero();
    }
}
