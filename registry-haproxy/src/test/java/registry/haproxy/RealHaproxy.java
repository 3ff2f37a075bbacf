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

/** What the tests need of the machine: the real HAProxy, and free ports. */
public final class RealHaproxy {
    private static final Set<Integer> GIVEN = ConcurrentHashMap.newKeySet();

    private RealHaproxy() {}

    /**
     * The program, or another one that the property {@code haproxy} names; a test without it fails,
     * because a skipped one shows nothing.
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
                                "HAProxy is not installed, and this test needs it: apt-get install haproxy"));
    }

    /**
     * A port that nobody listens on. Below those that the kernel gives to outgoing connections: one
     * of these may take any of them before HAProxy does.
     */
    static int freePort() {
        var random = new SplittableRandom();
        while (true) {
            int port = random.nextInt(22_000, 32_000);
            if (!GIVEN.add(port)) {
                continue;
            }
            try (var socket = new ServerSocket(port, 1, InetAddress.getLoopbackAddress())) {
                return socket.getLocalPort();
            } catch (IOException e) {
                // Taken: another one.
            }
        }
    }

    /** A session with the worker, if one answers. */
    static Optional<String> ask(Path socket, String command) {
        try {
            return Optional.of(
                    new UnixRuntimeApi(socket, java.time.Duration.ofSeconds(5)).ask(command));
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

    /** As kill -9. */
    static void kill(long pid) {
        ProcessHandle.of(pid).ifPresent(ProcessHandle::destroyForcibly);
    }
}
