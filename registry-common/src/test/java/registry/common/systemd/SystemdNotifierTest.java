package registry.common.systemd;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import java.lang.foreign.Arena;
import java.lang.foreign.FunctionDescriptor;
import java.lang.foreign.Linker;
import java.lang.foreign.MemorySegment;
import java.lang.foreign.ValueLayout;
import java.lang.invoke.MethodHandle;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Map;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

class SystemdNotifierTest {
    private static final int MSG_DONTWAIT = 0x40;

    @TempDir
    private Path directory;

    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void sendsStateChangesToSystemd(boolean isAbstract) throws Throwable {
        String name = (isAbstract ? "@" : "") + directory.resolve("notify");
        try (var systemd = new NotifySocket(name)) {
            var notifier = notifier(Map.of("NOTIFY_SOCKET", name, "WATCHDOG_USEC", "30000"));
            assertThat(notifier.watchdog()).isEqualTo(Duration.ofMillis(30));
            notifier.alive();
            assertThat(systemd.receive()).isEqualTo("READY=1");
            await().untilAsserted(() -> {
                notifier.alive();
                assertThat(systemd.receive()).isEqualTo("WATCHDOG=1");
            });
            notifier.status("waiting\nfor a server");
            notifier.status("waiting\nfor a server");
            assertThat(systemd.receive()).isEqualTo("STATUS=waiting for a server");
            assertThat(systemd.receive())
                    .as("an unchanged status is not sent again")
                    .isEmpty();
            notifier.reloading();
            assertThat(systemd.receive()).matches("RELOADING=1\nMONOTONIC_USEC=\\d+");
            notifier.reloaded();
            assertThat(systemd.receive()).isEqualTo("READY=1");
            notifier.stopping();
            assertThat(systemd.receive()).isEqualTo("STOPPING=1");
        }
    }

    @Test
    void sendsNoPingBeforeItIsDue() throws Throwable {
        String name = directory.resolve("notify").toString();
        try (var systemd = new NotifySocket(name)) {
            var notifier = notifier(Map.of("NOTIFY_SOCKET", name, "WATCHDOG_USEC", "3600000000"));
            notifier.alive();
            notifier.alive();

            assertThat(notifier.isPingDue()).isFalse();
            assertThat(systemd.receive()).isEqualTo("READY=1");
            assertThat(systemd.receive()).isEmpty();
        }
    }

    @Test
    void doesNothingWithoutSystemd() {
        var disabled = notifier(Map.of("WATCHDOG_USEC", "30000"));
        assertThat(disabled.isEnabled()).isFalse();
        assertThat(disabled.watchdog()).isZero();
        disabled.alive();
        disabled.stopping();
        var missingSocket =
                notifier(Map.of("NOTIFY_SOCKET", directory.resolve("gone").toString()));
        missingSocket.alive();
        missingSocket.stopping();
    }

    @Test
    void ignoresWatchdogOfAnotherProcess() {
        var notifier = notifier(Map.of(
                "NOTIFY_SOCKET", directory.resolve("gone").toString(), "WATCHDOG_USEC", "30000", "WATCHDOG_PID", "8"));
        assertThat(notifier.watchdog()).isZero();
    }

    private static SystemdNotifier notifier(Map<String, String> environment) {
        return new SystemdNotifier(environment, 7, warning -> {
            throw new AssertionError(warning);
        });
    }

    /**
     * A Unix datagram socket that stands in for systemd. It uses native calls because the JDK does not support this
     * socket type.
     */
    private static final class NotifySocket implements AutoCloseable {
        private final Arena arena = Arena.ofShared();
        private final MethodHandle recv = function("recv", true, 0, 1L, 1L, 0);
        private final MethodHandle close = function("close", false, 0);
        private final int descriptor;

        @SuppressWarnings("restricted")
        private static MethodHandle function(String name, boolean returnsLong, Object... sampleArguments) {
            Linker linker = Linker.nativeLinker();
            var arguments = new java.lang.foreign.MemoryLayout[sampleArguments.length];
            for (int i = 0; i < sampleArguments.length; i++) {
                arguments[i] = sampleArguments[i] instanceof Long ? ValueLayout.JAVA_LONG : ValueLayout.JAVA_INT;
            }
            return linker.downcallHandle(
                    linker.defaultLookup().findOrThrow(name),
                    FunctionDescriptor.of(returnsLong ? ValueLayout.JAVA_LONG : ValueLayout.JAVA_INT, arguments));
        }

        NotifySocket(String name) throws Throwable {
            descriptor = (int) function("socket", false, 0, 0, 0).invoke(1, 2, 0);
            byte[] path = name.getBytes(StandardCharsets.UTF_8);
            if (path[0] == '@') {
                path[0] = 0;
            }
            MemorySegment address = arena.allocate(110);
            address.set(ValueLayout.JAVA_SHORT, 0, (short) 1);
            MemorySegment.copy(path, 0, address, ValueLayout.JAVA_BYTE, 2, path.length);
            int bound = (int) function("bind", false, 0, 1L, 0).invoke(descriptor, address.address(), 2 + path.length);
            assertThat(bound).isZero();
        }

        /** Returns the next datagram without blocking, or an empty string if there is none. */
        String receive() {
            MemorySegment buffer = arena.allocate(200);
            try {
                long length = (long) recv.invoke(descriptor, buffer.address(), 200L, MSG_DONTWAIT);
                byte[] text = new byte[(int) Math.max(0, length)];
                MemorySegment.copy(buffer, ValueLayout.JAVA_BYTE, 0, text, 0, text.length);
                return new String(text, StandardCharsets.UTF_8);
            } catch (Throwable e) {
                throw new AssertionError(e);
            }
        }

        @Override
        public void close() throws Exception {
            try {
                assertThat((int) close.invoke(descriptor)).isZero();
            } catch (Throwable e) {
                throw new AssertionError(e);
            }
            arena.close();
        }
    }
}
