package registry.common.os;

import static java.lang.foreign.ValueLayout.JAVA_LONG;

import java.lang.foreign.FunctionDescriptor;
import java.lang.foreign.Linker;
import java.lang.foreign.MemoryLayout;
import java.lang.foreign.MemorySegment;
import java.lang.foreign.SymbolLookup;
import java.lang.invoke.MethodHandle;
import java.util.Arrays;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;

/** Looks up functions of the C library. This requires native access, which the launcher script enables for the JVM. */
public final class Libc {
    private static final SymbolLookup SYMBOLS = Linker.nativeLinker().defaultLookup();

    private Libc() {}

    /** Loads the JDK's library for lookups now, because an update of Java may remove its file. */
    public static void preload() {
        // Initializing this class has loaded it.
    }

    @SuppressWarnings("restricted")
    public static MethodHandle function(String name, MemoryLayout result, MemoryLayout... arguments) {
        return Linker.nativeLinker()
                .downcallHandle(SYMBOLS.findOrThrow(name), FunctionDescriptor.of(result, arguments));
    }

    static boolean has(String name) {
        return SYMBOLS.find(name).isPresent();
    }

    /**
     * Calls a function that takes up to six integers or pointers, and is not variadic. The caller must narrow the
     * result to the function's type.
     */
    static long call(String name, long... arguments) {
        MemorySegment function = Registers.FUNCTIONS.computeIfAbsent(name, SYMBOLS::findOrThrow);
        long[] a = Arrays.copyOf(arguments, 6);
        try {
            return (long) Registers.CALL.invokeExact(function, a[0], a[1], a[2], a[3], a[4], a[5]);
        } catch (Throwable e) {
            throw new IllegalStateException("failed to call " + name, e);
        }
    }

    /**
     * The JVM generates classes for each signature, which is slow. One signature is enough, because x86-64 and ARM64
     * pass these arguments in registers, and a function ignores the registers and bits that it does not declare.
     */
    private static final class Registers {
        @SuppressWarnings("restricted")
        static final MethodHandle CALL = Linker.nativeLinker()
                .downcallHandle(FunctionDescriptor.of(
                        JAVA_LONG, JAVA_LONG, JAVA_LONG, JAVA_LONG, JAVA_LONG, JAVA_LONG, JAVA_LONG));

        static final Map<String, MemorySegment> FUNCTIONS = new ConcurrentHashMap<>();
    }
}
