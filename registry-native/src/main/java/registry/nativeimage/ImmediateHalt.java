package registry.nativeimage;

import com.oracle.svm.core.annotate.Substitute;
import com.oracle.svm.core.annotate.TargetClass;
import org.graalvm.nativeimage.c.function.CFunction;

/**
 * Ends the process without running the destructors of native libraries. A JVM stops all Java threads before it runs
 * them, but GraalVM's runtime does not. An agent that halts after a disk error would keep serving requests while
 * RocksDB waits for its threads and frees its memory.
 */
final class ImmediateHalt {
    private ImmediateHalt() {}

    @CFunction("_exit")
    static native void exit(int status);

    @TargetClass(className = "java.lang.Shutdown")
    static final class ShutdownTarget {
        @Substitute
        static void halt0(int status) {
            exit(status);
        }
    }
}
