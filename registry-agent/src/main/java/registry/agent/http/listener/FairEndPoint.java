package registry.agent.http.listener;

import java.io.IOException;
import java.lang.ref.WeakReference;
import java.net.InetSocketAddress;
import java.nio.ByteBuffer;
import java.nio.channels.SelectionKey;
import java.nio.channels.SocketChannel;
import java.util.concurrent.Executor;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.concurrent.atomic.AtomicInteger;
import org.eclipse.jetty.io.EndPoint;
import org.eclipse.jetty.io.ManagedSelector;
import org.eclipse.jetty.io.SocketChannelEndPoint;
import org.eclipse.jetty.util.thread.Invocable;
import org.eclipse.jetty.util.thread.Scheduler;
import org.jspecify.annotations.Nullable;
import registry.common.limit.ClientKey;
import registry.common.limit.FairScheduler;

/**
 * A TCP connection that shares the CPU fairly with the connections of other clients.
 *
 * <p>Jetty serves a connection for as long as input is available, and serves all ready connections before it polls
 * again. One client could therefore occupy a thread indefinitely with large headers, pipelined requests or tiny chunks.
 * This class splits a connection's work into short time slices, called turns. Turns that run on the selector thread are
 * scheduled by the selector's {@link RoundRobinQueue}. Turns that run on a virtual thread are scheduled by the
 * {@link FairScheduler}.
 */
final class FairEndPoint extends SocketChannelEndPoint {
    /**
     * The maximum length of a turn, which is the period in which one connection may keep reading. When the turn ends,
     * the connection stops reading until the selector selects it again.
     */
    private static final long MAX_TURN_NANOS = TimeUnit.MILLISECONDS.toNanos(2);

    private final Object client;
    private final RoundRobinQueue selectorQueue;
    private final Executor virtualThreads;

    /** The number of blocking tasks that are queued or running. */
    private final AtomicInteger pendingTasks = new AtomicInteger();

    private volatile boolean turnStarted;
    private volatile long turnStartNanos;

    /** The virtual thread that performed the last read, or null if it was a platform thread. */
    private volatile @Nullable Thread reader;

    FairEndPoint(
            SocketChannel channel,
            ManagedSelector selector,
            SelectionKey key,
            Scheduler scheduler,
            RoundRobinQueue selectorQueue,
            Executor virtualThreads) {
        super(channel, selector, key, scheduler);
        this.selectorQueue = selectorQueue;
        this.virtualThreads = virtualThreads;
        client = getRemoteSocketAddress() instanceof InetSocketAddress peer ? ClientKey.of(peer.getAddress()) : "";
    }

    /** Returns the underlying TCP endpoint, unwrapping TLS if necessary. */
    static FairEndPoint of(EndPoint endPoint) {
        return endPoint instanceof EndPoint.Wrapper tls ? of(tls.unwrap()) : (FairEndPoint) endPoint;
    }

    /**
     * Queues the task that handles the connection's I/O, so that the task runs when it is this client's turn. Always
     * returns null, so that Jetty does not run the task itself.
     */
    @Override
    public @Nullable Runnable onSelected() {
        Runnable task = super.onSelected();
        if (task == null) {
            return null;
        }
        turnStarted = false;
        Thread lastReader = reader;
        if (Invocable.getInvocationType(task) == Invocable.InvocationType.BLOCKING) {
            // A task that may block, such as a TLS handshake, must run on a virtual thread.
            AtomicInteger pending = pendingTasks;
            Runnable whileOpen = whileReachable(task);
            pending.incrementAndGet();
            FairScheduler.REQUESTS.execute(client, virtualThreads, () -> {
                try {
                    whileOpen.run();
                } finally {
                    pending.decrementAndGet();
                }
            });
        } else if (lastReader != null && lastReader.getState() == Thread.State.WAITING) {
            // A virtual thread is waiting for more of the request body, and the task only wakes that thread. Queue the
            // wakeup, so that the thread resumes when the scheduler next serves this client.
            Runnable whileOpen = whileReachable(task);
            FairScheduler.REQUESTS.resume(client, lastReader, () -> Invocable.invokeNonBlocking(whileOpen));
        } else {
            runOnSelector(task);
        }
        return null;
    }

    /** Ignores the timeout while the client is waiting for this agent, as in a burst of TLS handshakes. */
    @Override
    protected void onIdleExpired(TimeoutException timeout) {
        if (pendingTasks.get() == 0) {
            super.onIdleExpired(timeout);
        }
    }

    /**
     * Queues a non-blocking task to run on the selector thread. The selector runs the queued tasks of different clients
     * in round-robin order.
     *
     * @param task the connection, or one of this endpoint's own tasks
     */
    void runOnSelector(Runnable task) {
        Runnable whileOpen = whileReachable(task);
        selectorQueue.add(client, () -> Invocable.invokeNonBlocking(whileOpen));
    }

    /**
     * Wraps a task so that a queue does not keep the buffers of a closed connection. The endpoint must reference the
     * task. The selector references the endpoint for as long as it is open.
     */
    private static Runnable whileReachable(Runnable task) {
        var reference = new WeakReference<>(task);
        return () -> {
            Runnable reachable = reference.get();
            if (reachable != null) {
                reachable.run();
            }
        };
    }

    /**
     * Reads from the socket. If the connection has used up its time slice, this method returns 0 as if no input were
     * available. Jetty then stops reading and waits for the selector, which lets other connections run.
     */
    @Override
    public int fill(ByteBuffer buffer) throws IOException {
        Thread current = Thread.currentThread();
        reader = current.isVirtual() ? current : null;
        long now = System.nanoTime();
        if (!turnStarted) {
            turnStartNanos = now;
            turnStarted = true;
        } else if (now - turnStartNanos > MAX_TURN_NANOS && isOpen() && !isInputShutdown()) {
            return 0;
        }
        return super.fill(buffer);
    }
}
