package registry.it.guides;

import static org.assertj.core.api.Assertions.assertThat;
import static registry.it.guides.GuideSite.eventually;

import java.io.IOException;
import java.net.HttpURLConnection;
import java.net.URI;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import registry.common.harness.LoggedProcess;
import registry.common.os.ProcessTrees;
import registry.it.fixture.Node;
import registry.it.fixture.Ports;

/** An HAProxy whose backends a configured watch sets to the passing instances of {@code web}. */
final class WatchedHaproxy implements AutoCloseable {
    private static final String HANDLER = """
            set -e
            cd "${0%/*}"
            result=$(cat)
            cat >new.cfg <<END
            global
              maxconn 20
            listen web
              mode http
              bind 127.0.0.1:$1
            END
            printf %s "$result" |
              jq -r '.[] | "  server \\(.Node.Node) 127.0.0.1:\\(.Service.Port)"' | sort >>new.cfg
            if ! cmp -s new.cfg haproxy.cfg; then
              mv new.cfg haproxy.cfg
              [ ! -e pid ] || kill -s USR2 "$(cat pid)"
            fi
            awk '$1 == "server" { print $2 }' haproxy.cfg | xargs >>history
            """;

    private final int port = Ports.free();
    private final Path directory;
    private final LoggedProcess haproxy;

    /** Writes the node's {@code /etc/consul.d/watches.hcl}, without reloading the agent. */
    WatchedHaproxy(Node node) throws IOException {
        directory = Files.createDirectory(node.agent().directory().resolve("haproxy"));
        haproxy = new LoggedProcess(directory.resolve("log"));
        Path handler = Files.writeString(directory.resolve("handler"), HANDLER);
        Files.writeString(
                directory.resolveSibling("etc/consul.d/watches.hcl"), """
                watches = [{
                  type = "service", service = "web", passingonly = true
                  token = "%s", args = ["sh", "%s", "%d"]
                }]
                """.formatted(GuideSite.TOKEN, handler, port));
    }

    /** Waits for the watch's first result, and starts HAProxy. */
    void start() throws IOException {
        eventually().until(() -> !history().isEmpty());
        haproxy.start(new ProcessBuilder(
                "env", "-C", directory.toString(), "haproxy", "-W", "-p", "pid", "-f", "haproxy.cfg"));
        awaitStatus(200);
    }

    /** Returns the sorted, space-separated node names that each call of the handler has written. */
    List<String> history() throws IOException {
        return Files.readAllLines(directory.resolve("history"));
    }

    void awaitBackends(String nodes) {
        eventually().untilAsserted(() -> assertThat(history()).endsWith(nodes));
    }

    void awaitStatus(int expected) {
        eventually()
                .untilAsserted(() -> assertThat(status()).as(haproxy.logTail()).isEqualTo(expected));
    }

    /** Sends a request through HAProxy, and returns the status of the response. */
    int status() throws IOException {
        var connection = (HttpURLConnection)
                URI.create("http://127.0.0.1:" + port).toURL().openConnection();
        connection.setRequestProperty("Connection", "close");
        try {
            return connection.getResponseCode();
        } finally {
            connection.disconnect();
        }
    }

    @Override
    public void close() throws IOException {
        Files.deleteIfExists(directory.resolve("pid"));
        if (haproxy.isAlive()) {
            ProcessTrees.kill(haproxy.current().toHandle());
        }
    }
}
