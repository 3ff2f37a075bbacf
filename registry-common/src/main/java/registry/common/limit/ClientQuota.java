package registry.common.limit;

import java.net.InetAddress;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import org.jspecify.annotations.Nullable;
import registry.api.ApiException;

/**
 * Limits what all clients have under way at a time, and what one of them has. The constants are the
 * limits of this process. {@link ClientKey} says what one client is.
 */
public final class ClientQuota {
    private static final long EIGHTH_OF_HEAP = Runtime.getRuntime().maxMemory() / 8;
    private static final int HALF_OF_CPUS =
            Math.max(1, Runtime.getRuntime().availableProcessors() / 2);

    /** Memory of a read that waits for a change: its request and its thread. */
    private static final int WAITING_READ = 4 << 10;

    /** The same with its connection and the objects of a request to the HTTP API. */
    private static final int WAITING_REQUEST = 12 << 10;

    /** Copies of a request until its write is applied: as bytes, as text, as JSON, in the log. */
    private static final int COPIES = 6;

    /** Requests to the HTTP API that may wait for a change. */
    public static final ClientQuota HTTP_READS =
            new ClientQuota(2 * EIGHTH_OF_HEAP / WAITING_REQUEST, Integer.MAX_VALUE);

    /** Bytes of heads of requests beyond the usual size. */
    public static final ClientQuota HTTP_HEADS = quarterEach(EIGHTH_OF_HEAP / 2);

    /** Bytes of large bodies, until their requests are carried out. */
    public static final ClientQuota HTTP_BODIES = quarterEach(EIGHTH_OF_HEAP / COPIES);

    /** Large answers of the HTTP API that are being written. */
    public static final ClientQuota HTTP_ANSWERS = quarterEach(16);

    /** Expensive reads in progress. One client may use half of the CPUs. */
    public static final ClientQuota LONG_READS_PER_CLIENT =
            new ClientQuota(Integer.MAX_VALUE, HALF_OF_CPUS);

    /** Expensive reads in progress, in total and for all clients of one agent. */
    public static final ClientQuota LONG_READS =
            new ClientQuota(4L * HALF_OF_CPUS, 2L * HALF_OF_CPUS);

    /**
     * Reads on port 8300 that wait for a change. A client may be an agent with all its
     * applications.
     */
    public static final ClientQuota RPC_READS =
            new ClientQuota(EIGHTH_OF_HEAP / WAITING_READ, 12_000);

    /**
     * Bytes of large requests that await a server's response. Without this limit, one HTTP client
     * could use up its agent's share of {@link #RPC_REQUESTS} and so block the agent's connection.
     */
    public static final ClientQuota FORWARDED_REQUESTS = quarterEach(EIGHTH_OF_HEAP / COPIES);

    /** Bytes of large requests on port 8300, until they are answered. */
    public static final ClientQuota RPC_REQUESTS =
            new ClientQuota(EIGHTH_OF_HEAP / COPIES, Integer.MAX_VALUE);

    /** The same for Raft's, which must not wait for others. */
    public static final ClientQuota RAFT_REQUESTS =
            new ClientQuota(EIGHTH_OF_HEAP, Integer.MAX_VALUE);

    /** Large answers on port 8300 that are being written: to an agent as many as it may write. */
    public static final ClientQuota RPC_ANSWERS = quarterEach(64);

    /** Bytes of large messages of gossip, until they are understood. */
    public static final ClientQuota GOSSIP_MESSAGES =
            new ClientQuota(EIGHTH_OF_HEAP / COPIES, Integer.MAX_VALUE);

    private static final long PATIENCE_NANOS = TimeUnit.SECONDS.toNanos(5);

    private final Semaphore all;
    private final int each;
    private final Map<Object, Share> shares = new ConcurrentHashMap<>();

    /**
     * @param all what all clients may have together
     * @param each what one of them may have; a quarter is always left to others
     */
    ClientQuota(long all, long each) {
        this.all = new Semaphore((int) Math.min(all, Integer.MAX_VALUE), true);
        this.each = (int) Math.min(each, all - all / 4);
    }

    private static ClientQuota quarterEach(long all) {
        return new ClientQuota(all, all / 4);
    }

    /** What one client may have. It exists while somebody has a part of it, or waits for one. */
    private static final class Share extends Semaphore {
        private static final long serialVersionUID = 1L;

        private int users;

        Share(int permits) {
            super(permits, true);
        }
    }

    /** What a client has taken. Closed by any thread, once or more often. */
    public final class Permit implements AutoCloseable {
        private final Object client;
        private final int amount;
        private final AtomicBoolean closed = new AtomicBoolean();

        private Permit(Object client, int amount) {
            this.client = client;
            this.amount = amount;
        }

        @Override
        public void close() {
            if (closed.compareAndSet(false, true)) {
                all.release(amount);
                leave(client, amount);
            }
        }
    }

    /**
     * Takes a part, and waits for it for up to five seconds.
     *
     * @param client whatever tells the clients apart, such as an {@link InetAddress}
     * @param amount counts as all that a client may have when it is more
     * @throws ApiException OVERLOADED when others did not free it in time
     */
    public Permit take(Object client, long amount) throws InterruptedException {
        Permit permit = take(client, amount, PATIENCE_NANOS);
        if (permit == null) {
            throw exhausted();
        }
        return permit;
    }

    /** The refusal while others have all. */
    public static ApiException exhausted() {
        return new ApiException(
                ApiException.Kind.OVERLOADED, "Too many large requests at once, try again later");
    }

    /** The same without waiting; null when it is not free. */
    public @Nullable Permit tryTake(Object client, long amount) {
        try {
            return take(client, amount, 0);
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            return null;
        }
    }

    private @Nullable Permit take(Object client, long amount, long nanos)
            throws InterruptedException {
        Object key = ClientKey.key(client);
        int wanted = (int) Math.min(amount, each);
        long end = System.nanoTime() + nanos;
        Share share = shares.compute(key, (_, known) -> enter(known));
        int taken = 0;
        Permit permit = null;
        try {
            if (share.tryAcquire(wanted, nanos, TimeUnit.NANOSECONDS)) {
                taken = wanted;
                if (all.tryAcquire(wanted, end - System.nanoTime(), TimeUnit.NANOSECONDS)) {
                    permit = new Permit(key, wanted);
                }
            }
            return permit;
        } finally {
            if (permit == null) {
                leave(key, taken);
            }
        }
    }

    private Share enter(@Nullable Share known) {
        Share share = known == null ? new Share(each) : known;
        share.users++;
        return share;
    }

    private void leave(Object client, int amount) {
        shares.computeIfPresent(
                client,
                (_, share) -> {
                    share.release(amount);
                    return --share.users == 0 ? null : share;
                });
    }
}
