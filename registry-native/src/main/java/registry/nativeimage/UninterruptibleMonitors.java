package registry.nativeimage;

import com.oracle.svm.core.annotate.Alias;
import com.oracle.svm.core.annotate.Substitute;
import com.oracle.svm.core.annotate.TargetClass;
import java.util.concurrent.locks.LockSupport;
import org.jspecify.annotations.Nullable;

/**
 * Makes an interrupted thread block at a contended {@code synchronized}, as it does on a JVM.
 *
 * <p>GraalVM's {@code JavaMonitorQueuedSynchronizer.acquire} calls {@link LockSupport#park(Object)} in a loop, and that
 * method returns immediately while the thread is interrupted. A virtual thread then spins without releasing its
 * carrier. Once every carrier spins, the monitor's next owner cannot run, and the process hangs. The agent interrupts
 * each request whose client disconnects.
 *
 * <p>This class hides the interrupt while the thread is parked for a monitor. It writes the flag directly:
 * {@link Thread#interrupted} enters a monitor itself, and {@link Thread#interrupt} would make the next call of
 * {@code park} return immediately.
 */
@TargetClass(LockSupport.class)
final class UninterruptibleMonitors {
    @Substitute
    static void park(@Nullable Object blocker) {
        var thread = (ThreadTarget) (Object) Thread.currentThread();
        boolean hidesInterrupt = blocker instanceof MonitorTarget && thread.interrupted;
        if (hidesInterrupt) {
            thread.interrupted = false;
        }
        LockSupport.setCurrentBlocker(blocker);
        try {
            LockSupport.park();
        } finally {
            LockSupport.setCurrentBlocker(null);
            if (hidesInterrupt) {
                thread.interrupted = true;
            }
        }
    }

    @TargetClass(Thread.class)
    static final class ThreadTarget {
        @Alias
        volatile boolean interrupted;
    }

    @TargetClass(className = "com.oracle.svm.core.monitor.JavaMonitor")
    static final class MonitorTarget {}
}
