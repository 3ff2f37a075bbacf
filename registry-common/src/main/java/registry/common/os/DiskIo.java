package registry.common.os;

import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import org.jspecify.annotations.Nullable;
import registry.common.task.PlatformThreadPool;

/**
 * Moves disk operations from virtual threads to platform threads.
 *
 * <p>A virtual thread pins its carrier thread while it is blocked in a file operation or in native code, and there is
 * normally only one carrier per CPU. Without this class, two writes to a hung disk would stop all health checks, HTTP
 * requests and RPCs on a host with two CPUs.
 */
public final class DiskIo {
    /** Runs each task on a platform thread. Threads are created on demand and exit when idle. */
    public static final PlatformThreadPool EXECUTOR = new PlatformThreadPool("disk-io", Duration.ofSeconds(10));

    /** A disk operation with a result. */
    public interface Operation<T extends @Nullable Object, E extends Exception> {
        T call() throws E;
    }

    /** A disk operation without a result. */
    public interface Action<E extends Exception> {
        void run() throws E;
    }

    private DiskIo() {}

    /**
     * Runs the operation on a platform thread and returns its result or rethrows its exception. If the caller is a
     * platform thread, or no thread can be started, the operation runs directly. Otherwise, the caller waits
     * uninterruptibly for the result.
     */
    @SuppressWarnings("unchecked") // The operation can only throw E or an unchecked exception.
    public static <T extends @Nullable Object, E extends Exception> T call(Operation<T, E> operation) throws E {
        if (!Thread.currentThread().isVirtual()) {
            return operation.call();
        }
        var result = new CompletableFuture<T>();
        EXECUTOR.executeOrRun(() -> {
            try {
                result.complete(operation.call());
            } catch (Throwable e) {
                result.completeExceptionally(new CompletionException(e));
            }
        });
        try {
            return result.join();
        } catch (CompletionException e) {
            if (e.getCause() instanceof Exception cause) {
                throw (E) cause;
            }
            throw e;
        }
    }

    /** Runs an action on a platform thread and waits for it to complete. See {@link #call} for details. */
    public static <E extends Exception> void run(Action<E> action) throws E {
        DiskIo.<Boolean, E>call(() -> {
            action.run();
            return true;
        });
    }
}
