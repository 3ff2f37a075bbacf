package registry.it.guides;

import static java.nio.charset.StandardCharsets.ISO_8859_1;
import static java.nio.charset.StandardCharsets.UTF_8;
import static java.nio.file.attribute.PosixFilePermission.OTHERS_EXECUTE;
import static java.nio.file.attribute.PosixFilePermission.OTHERS_READ;
import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.io.InputStream;
import java.nio.file.DirectoryIteratorException;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Base64;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Executors;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.zip.GZIPInputStream;
import registry.common.client.RegistryClient;
import registry.it.fixture.Node;

/**
 * A local user without a token, who looks for secrets while an operator follows a guide. Closing the watch fails if:
 *
 * <ul>
 *   <li>an agent has served the KV store, the tokens or a snapshot to an anonymous request;
 *   <li>one of the operator's commands has listened on a port, or had a secret in its arguments;
 *   <li>a world-readable file in a node's directory contains a secret.
 * </ul>
 */
final class SecretWatch implements AutoCloseable {
    private static final Duration REQUEST_TIMEOUT = Duration.ofSeconds(1);
    private static final long PROBE_INTERVAL_MILLIS = 500;
    private static final List<String> PATHS =
            List.of("/v1/kv/?recurse&stale", "/v1/acl/tokens?stale", "/v1/snapshot?stale");

    /** The state of a listening socket in {@code /proc/net/tcp}. */
    private static final String LISTEN = "0A";

    private final List<Node> nodes;
    private final List<String> secrets;
    private final Set<String> leaks = ConcurrentHashMap.newKeySet();
    private final AtomicInteger denials = new AtomicInteger();
    private final ScheduledExecutorService prober = Executors.newSingleThreadScheduledExecutor();
    private int probes;

    SecretWatch(List<Node> nodes, String token, String value) {
        this.nodes = nodes;
        this.secrets = List.of(token, value, Base64.getEncoder().encodeToString(value.getBytes(UTF_8)));
        var _ = prober.scheduleWithFixedDelay(this::probe, 0, PROBE_INTERVAL_MILLIS, TimeUnit.MILLISECONDS);
    }

    private void probe() {
        String path = PATHS.get(probes++ % PATHS.size());
        for (Node node : nodes) {
            try (var anonymous = new RegistryClient(node.client().agent(), null)) {
                RegistryClient.Response response = anonymous.get(path, REQUEST_TIMEOUT);
                if (response.isOk()) {
                    leaks.add(node + " serves " + path);
                } else if (response.status() == 403) {
                    denials.incrementAndGet();
                }
            } catch (IOException stopped) {
                // The agent is not running, or waits for a leader.
            } catch (InterruptedException closed) {
                return;
            }
        }
    }

    /** Examines a process that the operator has started. */
    void inspect(ProcessHandle process) {
        Path proc = Path.of("/proc/" + process.pid());
        try (var descriptors = Files.newDirectoryStream(proc.resolve("fd"))) {
            String command = Files.readString(proc.resolve("cmdline"), ISO_8859_1);
            if (containsSecret(command)) {
                leaks.add("secret in the process list: " + command);
            }
            Set<String> listeners = listeningSockets();
            for (Path descriptor : descriptors) {
                if (listeners.contains(Files.readSymbolicLink(descriptor).toString())) {
                    leaks.add("listens on a port: " + command);
                }
            }
        } catch (IOException | DirectoryIteratorException exited) {
            // The process has exited or closed a file.
        }
    }

    private static Set<String> listeningSockets() throws IOException {
        Set<String> sockets = new HashSet<>();
        for (Path table : List.of(Path.of("/proc/net/tcp"), Path.of("/proc/net/tcp6"))) {
            if (Files.exists(table)) {
                Files.readAllLines(table).stream()
                        .map(line -> line.strip().split(" +"))
                        .filter(fields -> fields[3].equals(LISTEN))
                        .forEach(fields -> sockets.add("socket:[" + fields[9] + "]"));
            }
        }
        return sockets;
    }

    private void inspectFiles(Path directory) throws IOException {
        try (var entries = Files.newDirectoryStream(directory)) {
            for (Path entry : entries) {
                var permissions = Files.getPosixFilePermissions(entry, LinkOption.NOFOLLOW_LINKS);
                if (Files.isDirectory(entry) && permissions.contains(OTHERS_EXECUTE)) {
                    inspectFiles(entry);
                } else if (Files.isRegularFile(entry, LinkOption.NOFOLLOW_LINKS)
                        && permissions.contains(OTHERS_READ)
                        && containsSecret(read(entry))) {
                    leaks.add("world-readable: " + entry);
                }
            }
        }
    }

    private static String read(Path file) throws IOException {
        try (InputStream in = Files.newInputStream(file);
                var gzip = new GZIPInputStream(in)) {
            return new String(gzip.readAllBytes(), ISO_8859_1);
        } catch (IOException notCompressed) {
            return Files.readString(file, ISO_8859_1);
        }
    }

    private boolean containsSecret(String text) {
        return secrets.stream().anyMatch(text::contains);
    }

    /** Stops the nodes, so that their files no longer change, and reports the leaks. */
    @Override
    public void close() throws IOException {
        prober.shutdownNow();
        prober.close();
        for (Node node : nodes) {
            if (node.agent().isAlive()) {
                node.kill();
            }
            inspectFiles(node.agent().directory());
        }
        assertThat(leaks).isEmpty();
        assertThat(denials).as("anonymous requests that were denied").hasPositiveValue();
    }
}
