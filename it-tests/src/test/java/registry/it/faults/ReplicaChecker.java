package registry.it.faults;

import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.concurrent.TimeUnit;
import java.util.stream.Collectors;
import java.util.zip.CRC32;
import org.awaitility.Awaitility;
import org.awaitility.core.ConditionTimeoutException;
import registry.common.client.RegistryClient;
import registry.it.fixture.Cluster;
import registry.it.fixture.Node;

/** Checks that all servers have the same state after writes have stopped. */
public final class ReplicaChecker {
    private static final Duration REQUEST_TIMEOUT = Duration.ofSeconds(10);
    private static final List<String> QUERY_PATHS = List.of(
            "/v1/kv/?recurse&stale",
            "/v1/catalog/nodes?stale",
            "/v1/catalog/services?stale",
            "/v1/health/state/any?stale",
            "/v1/health/history?stale",
            "/v1/catalog/service/acknowledged?stale");

    private ReplicaChecker() {}

    /**
     * Waits up to 60 seconds for the servers to return identical responses to stale reads. Returns a description of
     * each remaining difference, or an empty list if there is none.
     */
    public static List<String> differences(Cluster cluster) {
        return differences(cluster.servers().stream().collect(Collectors.toMap(Node::name, Node::client)));
    }

    /** Compares the servers with these names and clients; see {@link #differences(Cluster)}. */
    public static List<String> differences(Map<String, RegistryClient> servers) {
        try {
            Awaitility.await()
                    .pollDelay(0, TimeUnit.MILLISECONDS)
                    .pollInterval(200, TimeUnit.MILLISECONDS)
                    .until(() -> currentDifferences(servers).isEmpty());
            return List.of();
        } catch (ConditionTimeoutException timeout) {
            return currentDifferences(servers);
        }
    }

    private static List<String> currentDifferences(Map<String, RegistryClient> servers) {
        var differences = new ArrayList<String>();
        for (String path : QUERY_PATHS) {
            Map<String, String> fingerprints = new TreeMap<>();
            servers.forEach((name, server) -> fingerprints.put(name, fingerprint(server, path)));
            if (fingerprints.values().stream().distinct().count() > 1) {
                differences.add(path + ": " + fingerprints);
            }
        }
        return differences;
    }

    /** Returns the status, index, length and checksum of a response, followed by the body if it is short. */
    private static String fingerprint(RegistryClient server, String path) {
        try {
            var response = server.get(path, REQUEST_TIMEOUT);
            var checksum = new CRC32();
            checksum.update(response.body());
            return "%d index %d, %d bytes, checksum %08x%s"
                    .formatted(
                            response.status(),
                            response.index().orElse(0),
                            response.body().length,
                            checksum.getValue(),
                            response.body().length < 3_000 ? " " + response.text() : "");
        } catch (IOException e) {
            return "unreachable: " + e.getMessage();
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            return "interrupted";
        }
    }
}
