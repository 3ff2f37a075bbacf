package registry.common.os;

import static java.lang.foreign.ValueLayout.ADDRESS;
import static java.lang.foreign.ValueLayout.JAVA_INT;

import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.lang.invoke.MethodHandle;
import java.lang.reflect.Proxy;
import java.util.Set;
import java.util.concurrent.atomic.AtomicBoolean;
import org.jspecify.annotations.Nullable;

/**
 * Installs signal handlers through {@code sun.misc.Signal}. That class is accessed by reflection because a direct
 * reference causes a javac warning that cannot be suppressed. The build treats warnings as errors.
 */
public final class SignalHandler {
    /**
     * The signals that the JVM does not handle if the parent process set them to be ignored. For example, {@code nohup}
     * ignores SIGHUP, and a shell script ignores SIGINT for its background jobs. The JVM accepts a new handler for such
     * a signal but does not register that handler with the kernel.
     */
    private static final Set<String> LEFT_IGNORED = Set.of("HUP", "INT", "TERM");

    /**
     * A spare signal that the process does not otherwise use and that is ignored by default.
     *
     * <p>This class uses the spare signal to install a handler for a signal in {@link #LEFT_IGNORED}. The handler is
     * temporarily installed for the spare signal, so that the JVM registers the handler with the kernel. That
     * registration is then copied to the ignored signal with {@code sigaction}.
     */
    private static final String SPARE = "URG";

    /** An upper bound on the size of {@code struct sigaction}. */
    private static final int MAX_ACTION_BYTES = 512;

    private SignalHandler() {}

    /**
     * Runs {@code action} on a JVM thread whenever the signal arrives, even if the signal was ignored at startup. Runs
     * never overlap. Signals that arrive while the action is running are coalesced into one more run.
     *
     * @param signal the name without the SIG prefix, such as {@code HUP}
     * @throws ReflectiveOperationException if the JVM cannot handle the signal
     */
    @SuppressWarnings("ReferenceEquality")
    public static void install(String signal, Runnable action) throws ReflectiveOperationException {
        var pending = new AtomicBoolean();
        var running = new Object();
        Object handler = Proxy.newProxyInstance(
                SignalHandler.class.getClassLoader(),
                new Class<?>[] {Class.forName("sun.misc.SignalHandler")},
                (proxy, method, arguments) -> {
                    if (method.getName().equals("handle") && !pending.getAndSet(true)) {
                        synchronized (running) {
                            pending.set(false);
                            action.run();
                        }
                    }
                    return null;
                });
        if (replace(signal, handler) == ignoreHandler() && LEFT_IGNORED.contains(signal)) {
            Object previous = replace(SPARE, handler);
            copyAction(number(SPARE), number(signal));
            replace(SPARE, previous);
        }
    }

    /**
     * Replaces the handler of a signal and returns the previous handler.
     *
     * @param handler a handler that this method returned earlier, or null to ignore the signal
     */
    public static Object replace(String signal, @Nullable Object handler) throws ReflectiveOperationException {
        Class<?> handlers = Class.forName("sun.misc.SignalHandler");
        return signalClass()
                .getMethod("handle", signalClass(), handlers)
                .invoke(null, newSignal(signal), handler == null ? ignoreHandler() : handler);
    }

    /** Gives a signal the kernel's default action. */
    static void restoreDefault(int signal) {
        MethodHandle sigaction = Libc.function("sigaction", JAVA_INT, JAVA_INT, ADDRESS, ADDRESS);
        try (Arena arena = Arena.ofConfined()) {
            // SIG_DFL is 0, and allocated memory is zeroed.
            int _ = (int) sigaction.invokeExact(signal, arena.allocate(MAX_ACTION_BYTES, 8), MemorySegment.NULL);
        } catch (Throwable e) {
            throw new IllegalStateException("failed to restore the default action of signal " + signal, e);
        }
    }

    private static Class<?> signalClass() throws ReflectiveOperationException {
        return Class.forName("sun.misc.Signal");
    }

    private static Object newSignal(String signal) throws ReflectiveOperationException {
        return signalClass().getConstructor(String.class).newInstance(signal);
    }

    private static int number(String signal) throws ReflectiveOperationException {
        return (int) signalClass().getMethod("getNumber").invoke(newSignal(signal));
    }

    private static Object ignoreHandler() throws ReflectiveOperationException {
        return Class.forName("sun.misc.SignalHandler").getField("SIG_IGN").get(null);
    }

    /** Copies the kernel's disposition of one signal to another. */
    private static void copyAction(int from, int to) throws ReflectiveOperationException {
        MethodHandle sigaction = Libc.function("sigaction", JAVA_INT, JAVA_INT, ADDRESS, ADDRESS);
        try (Arena arena = Arena.ofConfined()) {
            MemorySegment action = arena.allocate(MAX_ACTION_BYTES, 8);
            int read = (int) sigaction.invokeExact(from, MemorySegment.NULL, action);
            int written = (int) sigaction.invokeExact(to, action, MemorySegment.NULL);
            if (read != 0 || written != 0) {
                throw new IllegalStateException("sigaction failed");
            }
        } catch (Throwable e) {
            throw new ReflectiveOperationException(
                    "failed to install a handler for a signal that the process currently ignores", e);
        }
    }
}
