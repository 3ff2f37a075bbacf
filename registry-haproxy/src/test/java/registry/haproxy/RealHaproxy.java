package registry.haproxy;

import java.io.IOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Optional;
import java.util.Set;
import java.util.SplittableRandom;
import java.util.concurrent.ConcurrentHashMap;
import java.util.stream.Stream;
import registry.haproxy.runtime.UnixRuntimeApi;

/** Helpers for tests that run a real HAProxy. */
public final class RealHaproxy {
    private static final Set<Integer> ALLOCATED_PORTS = ConcurrentHashMap.newKeySet();

    private RealHaproxy() {}

    /**
     * Returns the path of the HAProxy binary. The path in the system property {@code haproxy} is
     * tried first. If HAProxy is missing, this method fails the test instead of skipping it,
     * because a skipped test would go unnoticed.
     */
    public static String binary() {
        return Stream.of(
                        System.getProperty("haproxy", "/usr/sbin/haproxy"),
                        "/usr/local/sbin/haproxy",
                        "/usr/bin/haproxy",
                        "/usr/local/bin/haproxy")
                .filter(path -> Files.isExecutable(Path.of(path)))
                .findFirst()
                .orElseThrow(() ->
                        new AssertionError(
                                "this test requires HAProxy; install it with: apt-get install haproxy"));
    }

    /**
     * Returns a free port below the ephemeral range, so that an outgoing connection cannot take it
     * before HAProxy binds it.
     */
    static int freePort() {
        var random = new SplittableRandom();
        while (true) {
            int port = random.nextInt(22_000, 32_000);
            if (!ALLOCATED_PORTS.add(port)) {
                continue;
            }
            try (var socket = new ServerSocket(port, 1, InetAddress.getLoopbackAddress())) {
                return socket.getLocalPort();
            } catch (IOException e) {
                // The port is in use. Try another.
            }
        }
    }

    /** Sends one command to a socket. Returns the reply, or empty if the request fails. */
    static Optional<String> send(Path socket, String command) {
        try {
            return Optional.of(
                    new UnixRuntimeApi(socket, java.time.Duration.ofSeconds(5)).sendOnce(command));
        } catch (IOException e) {
            return Optional.empty();
        }
    }

    static boolean isListening(int port) {
        try (var socket = new Socket(InetAddress.getLoopbackAddress(), port)) {
            return socket.isConnected();
        } catch (IOException e) {
            return false;
        }
    }

    /** Sends SIGKILL to a process. */
    static void kill(long pid) {
        ProcessHandle.of(pid).ifPresent(ProcessHandle::destroyForcibly);
    }
}
