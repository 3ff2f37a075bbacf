package registry.common.systemd;

import static java.lang.foreign.ValueLayout.ADDRESS;
import static java.lang.foreign.ValueLayout.JAVA_BYTE;
import static java.lang.foreign.ValueLayout.JAVA_INT;
import static java.lang.foreign.ValueLayout.JAVA_LONG;
import static java.lang.foreign.ValueLayout.JAVA_SHORT;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.lang.invoke.MethodHandle;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.Map;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;
import registry.common.os.Libc;

/**
 * Implements systemd's notification protocol, sd_notify(3), which sends datagrams to the socket in
 * {@code NOTIFY_SOCKET}. The JDK has no Unix datagram sockets, so this class calls the C library. No native code is
 * loaded if the variable is unset. This class is thread-safe.
 */
public final class SystemdNotifier {
    private static final int AF_UNIX = 1;
    private static final int SOCK_DGRAM = 2;
    private static final int SOCK_CLOEXEC = 0x80000;
    private static final int PATH_OFFSET = 2;
    private static final int MAX_PATH = 108;

    private final byte[] address;
    private final long watchdogNanos;
    private final Consumer<String> warnings;

    @GuardedBy("this")
    private boolean ready;

    @GuardedBy("this")
    private boolean broken;

    @GuardedBy("this")
    private String status = "";

    @GuardedBy("this")
    private long lastAlive = System.nanoTime();

    /**
     * Creates a notifier.
     *
     * @param environment the source of {@code NOTIFY_SOCKET}, {@code WATCHDOG_USEC} and {@code WATCHDOG_PID}
     * @param warnings the consumer that receives one message if notifications fail permanently
     */
    public SystemdNotifier(Map<String, String> environment, long pid, Consumer<String> warnings) {
        this.warnings = warnings;
        String socket = environment.getOrDefault("NOTIFY_SOCKET", "");
        byte[] path = socket.getBytes(StandardCharsets.UTF_8);
        if (socket.startsWith("@")) {
            path[0] = 0;
        }
        address = path.length >= MAX_PATH ? new byte[0] : path;
        String watched = environment.getOrDefault("WATCHDOG_PID", Long.toString(pid));
        watchdogNanos = watched.equals(Long.toString(pid)) ? period(environment.get("WATCHDOG_USEC")) : 0;
    }

    /** Returns a notifier that uses the environment of this process. */
    public static SystemdNotifier ofThisProcess(Consumer<String> warnings) {
        return new SystemdNotifier(System.getenv(), ProcessHandle.current().pid(), warnings);
    }

    private static long period(@Nullable String micros) {
        try {
            return micros == null ? 0 : Long.parseLong(micros) * 1000;
        } catch (NumberFormatException e) {
            return 0;
        }
    }

    /** Returns whether systemd expects notifications. */
    public boolean isEnabled() {
        return address.length > 0;
    }

    /** Returns the watchdog timeout, or zero if the watchdog is disabled. */
    public Duration watchdog() {
        return isEnabled() ? Duration.ofNanos(watchdogNanos) : Duration.ZERO;
    }

    /**
     * Tells systemd that the service is alive. Call this method at least three times per {@link #watchdog} timeout.
     *
     * <p>The first call sends {@code READY=1}. If sending fails, the next call retries. After that, a call sends a
     * watchdog keep-alive if {@linkplain #isPingDue one is due}.
     */
    public synchronized void alive() {
        if (!ready) {
            ready = send("READY=1");
        } else if (isPingDue() && send("WATCHDOG=1")) {
            lastAlive = System.nanoTime();
        }
    }

    /** Returns whether the watchdog is enabled, and a third of its timeout has passed since the last keep-alive. */
    public synchronized boolean isPingDue() {
        return watchdogNanos > 0 && System.nanoTime() - lastAlive > watchdogNanos / 3;
    }

    /** Sets the status line that {@code systemctl status} shows. An unchanged line is not sent again. */
    public synchronized void status(String text) {
        String line = text.replace('\n', ' ');
        if (!line.equals(status) && send("STATUS=" + line)) {
            status = line;
        }
    }

    /** Reports that a configuration reload has started. The caller must then call {@link #reloaded}. */
    public void reloading() {
        // System.nanoTime is CLOCK_MONOTONIC on Linux.
        send("RELOADING=1\nMONOTONIC_USEC=" + System.nanoTime() / 1000);
    }

    /** Reports that the service is ready again after {@link #reloading}. */
    public void reloaded() {
        send("READY=1");
    }

    public void stopping() {
        send("STOPPING=1");
    }

    /**
     * Sends a message. Returns false after a temporary failure, for example while systemd restarts, so that the caller
     * can retry. Returns true without sending if notifications are disabled or have failed permanently.
     */
    private synchronized boolean send(String message) {
        if (address.length == 0 || broken) {
            return true;
        }
        try (Arena arena = Arena.ofConfined()) {
            int descriptor = (int) Functions.SOCKET.invokeExact(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0);
            MemorySegment socketAddress = arena.allocate(PATH_OFFSET + MAX_PATH);
            socketAddress.set(JAVA_SHORT, 0, (short) AF_UNIX);
            MemorySegment.copy(address, 0, socketAddress, JAVA_BYTE, PATH_OFFSET, address.length);
            byte[] text = message.getBytes(StandardCharsets.UTF_8);
            MemorySegment body = arena.allocateFrom(JAVA_BYTE, text);
            // For a file system path, the address length includes the terminating NUL byte. An
            // abstract socket name starts with a NUL byte and has no terminator.
            int length = PATH_OFFSET + address.length + (address[0] == 0 ? 0 : 1);
            long sent =
                    (long) Functions.SENDTO.invokeExact(descriptor, body, (long) text.length, 0, socketAddress, length);
            int closed = (int) Functions.CLOSE.invokeExact(descriptor);
            return sent >= 0 && closed == 0;
        } catch (Throwable e) {
            broken = true;
            warnings.accept("failed to notify systemd: " + e);
            return true;
        }
    }

    private static final class Functions {
        static final MethodHandle SOCKET = Libc.function("socket", JAVA_INT, JAVA_INT, JAVA_INT, JAVA_INT);
        static final MethodHandle SENDTO =
                Libc.function("sendto", JAVA_LONG, JAVA_INT, ADDRESS, JAVA_LONG, JAVA_INT, ADDRESS, JAVA_INT);
        static final MethodHandle CLOSE = Libc.function("close", JAVA_INT, JAVA_INT);
    }
}
