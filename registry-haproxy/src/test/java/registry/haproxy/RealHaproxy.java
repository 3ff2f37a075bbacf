package registry.haproxy;

import java.io.IOException;
import java.net.DatagramSocket;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Map;
import java.util.Optional;
import java.util.SplittableRandom;
import java.util.concurrent.ConcurrentHashMap;
import java.util.stream.Stream;
import registry.haproxy.runtime.UnixRuntimeApi;
import registry.testsupport.Prerequisites;

/** Helpers for tests that run a real HAProxy. */
public final class RealHaproxy {
    /** The read timeout for the commands that tests send to HAProxy's sockets. */
    static final Duration SOCKET_TIMEOUT = Duration.ofSeconds(5);

    /**
     * A UDP socket for each port that {@link #freePort} has reserved. The sockets stay open, so that other test JVMs
     * cannot allocate the same port number before HAProxy binds the TCP port.
     */
    private static final Map<Integer, DatagramSocket> RESERVATIONS = new ConcurrentHashMap<>();

    private RealHaproxy() {}

    /**
     * Returns the path of the HAProxy binary. The path in the system property {@code haproxy} is tried first. If
     * HAProxy is missing, this method throws {@link Prerequisites#unmet}.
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
                        Prerequisites.unmet("this test requires HAProxy; install it with: apt-get install haproxy"));
    }

    /**
     * Returns a free port below the ephemeral range, so that an outgoing connection cannot take it before HAProxy binds
     * it.
     */
    static int freePort() {
        var random = new SplittableRandom();
        while (true) {
            int port = random.nextInt(22_000, 32_000);
            if (RESERVATIONS.containsKey(port)) {
                continue;
            }
            try {
                RESERVATIONS.put(port, new DatagramSocket(port, InetAddress.getLoopbackAddress()));
                new ServerSocket(port, 1, InetAddress.getLoopbackAddress()).close();
                return port;
            } catch (IOException e) {
                // The port is in use. Try another.
            }
        }
    }

    /** Sends one command to a socket. Returns the reply, or empty if the request fails. */
    static Optional<String> send(Path socket, String command) {
        try {
            return Optional.of(new UnixRuntimeApi(socket, SOCKET_TIMEOUT).sendOnce(command));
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
