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
 * Runs something at a signal. Java offers this only by {@code sun.misc.Signal}, which is called by
 * reflection: javac warns of the name itself, the warning can't be suppressed, and warnings are
 * errors here.
 */
public final class SignalHandler {
    /**
     * The JVM leaves these ignored when its starter ignored them, as {@code nohup} and a script's
     * background job do. It has noted the handler all the same: only the system does not know.
     */
    private static final Set<String> LEFT_IGNORED = Set.of("HUP", "INT", "TERM");

    /** A signal that does nothing unless it is handled. */
    private static final String SPARE = "URG";

    /** More than {@code struct sigaction} has on any system. */
    private static final int MAX_ACTION_BYTES = 512;

    private SignalHandler() {}

    /**
     * Runs {@code action} at each signal, on a thread of the JVM; also when whoever started this
     * process had the signal ignored. Signals that come before the next run has begun are one.
     *
     * @param signal without SIG, as in HUP
     * @throws ReflectiveOperationException when this JVM can't handle the signal
     */
    public static void install(String signal, Runnable action) throws ReflectiveOperationException {
        var waits = new AtomicBoolean();
        var running = new Object();
        Object handler =
                Proxy.newProxyInstance(
                        SignalHandler.class.getClassLoader(),
                        new Class<?>[] {Class.forName("sun.misc.SignalHandler")},
                        (proxy, method, arguments) -> {
                            if (method.getName().equals("handle") && !waits.getAndSet(true)) {
                                synchronized (running) {
                                    waits.set(false);
                                    action.run();
                                }
                            }
                            return null;
                        });
        if (replace(signal, handler) == ignoring() && LEFT_IGNORED.contains(signal)) {
            Object before = replace(SPARE, handler);
            copyAction(number(SPARE), number(signal));
            replace(SPARE, before);
        }
    }

    /**
     * @param handler what this method has returned; null to ignore the signal
     */
    public static Object replace(String signal, @Nullable Object handler)
            throws ReflectiveOperationException {
        Class<?> handlers = Class.forName("sun.misc.SignalHandler");
        return signals()
                .getMethod("handle", signals(), handlers)
                .invoke(null, named(signal), handler == null ? ignoring() : handler);
    }

    private static Class<?> signals() throws ReflectiveOperationException {
        return Class.forName("sun.misc.Signal");
    }

    private static Object named(String signal) throws ReflectiveOperationException {
        return signals().getConstructor(String.class).newInstance(signal);
    }

    private static int number(String signal) throws ReflectiveOperationException {
        return (int) signals().getMethod("getNumber").invoke(named(signal));
    }

    private static Object ignoring() throws ReflectiveOperationException {
        return Class.forName("sun.misc.SignalHandler").getField("SIG_IGN").get(null);
    }

    /** Has the system call for the second signal what it calls for the first. */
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
            throw new ReflectiveOperationException("the signal stays ignored", e);
        }
    }
}
