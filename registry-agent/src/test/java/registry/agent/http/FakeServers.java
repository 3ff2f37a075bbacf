package registry.agent.http;

import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ConcurrentSkipListMap;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicLong;
import registry.api.ApiException;
import registry.api.json.Json;
import registry.common.util.ByteArrays;
import registry.rpc.ApiResponse;
import registry.rpc.ServerClient;
import registry.rpc.ServerRequest;
import registry.rpc.StreamingBody;
import registry.server.acl.AclEndpoint;

/**
 * Fake servers with an in-memory KV map and one global index. Every write increments the index and wakes all blocking
 * queries.
 */
final class FakeServers implements ServerClient {
    final AtomicLong index = new AtomicLong(7);

    /**
     * The pending blocking queries. The key is the waiting thread, and the value is the index that its query waits on.
     */
    final Map<Thread, Long> blocked = new ConcurrentHashMap<>();

    final List<ServerRequest> requests = new CopyOnWriteArrayList<>();
    final List<ServerRequest> writes = new CopyOnWriteArrayList<>();
    final ConcurrentSkipListMap<String, byte[]> values = new ConcurrentSkipListMap<>();
    volatile byte[] body = "[]".getBytes(StandardCharsets.UTF_8);
    volatile StreamingBody content;
    volatile RuntimeException failure;
    volatile boolean recording = true;
    volatile boolean aclEnabled = true;

    /** Whether to simulate busy servers. If true, even non-blocking reads wait until the index changes. */
    volatile boolean busy;

    /** The remote datacenters, which have the same data as the local one. */
    volatile List<String> datacenters = List.of();

    /** A latch that writes wait for before they are applied. */
    volatile CountDownLatch writeBarrier = new CountDownLatch(0);

    /** Increments the index and wakes the blocking queries that wait on an earlier index. */
    synchronized void change() {
        long now = index.incrementAndGet();
        blocked.values().removeIf(minIndex -> minIndex < now);
        notifyAll();
    }

    @Override
    public ApiResponse call(ServerRequest request) throws InterruptedException {
        if (recording) {
            requests.add(request);
        }
        if (failure != null) {
            throw failure;
        }
        if (!request.datacenter().isEmpty() && !datacenters.contains(request.datacenter())) {
            throw ApiException.noPathToDatacenter();
        }
        if (request.isWrite()) {
            if (recording) {
                writes.add(request);
            }
            writeBarrier.await();
            values.put(request.name(), request.body());
            change();
            return ApiResponse.json(Json.write(true)).withIndex(0);
        }
        if (!aclEnabled && request.route() == AclEndpoint.GRANT) {
            throw new ApiException(ApiException.Kind.ACL_DISABLED, "ACL support disabled");
        }
        if (busy) {
            awaitChange(index.get(), Duration.ofHours(1));
        } else if (request.minIndex() > 0) {
            awaitChange(request.minIndex(), request.maxWait());
        }
        return reply(request);
    }

    private synchronized void awaitChange(long minIndex, Duration timeout) throws InterruptedException {
        long deadlineNanos = System.nanoTime() + timeout.toNanos();
        try {
            while (minIndex >= index.get() && deadlineNanos - System.nanoTime() > 0) {
                blocked.put(Thread.currentThread(), minIndex);
                TimeUnit.NANOSECONDS.timedWait(this, deadlineNanos - System.nanoTime());
            }
        } finally {
            blocked.remove(Thread.currentThread());
        }
    }

    private ApiResponse reply(ServerRequest request) {
        if (content != null) {
            return ApiResponse.json(ByteArrays.NONE).withContent(content).withIndex(index.get());
        }
        if (!request.route().name().equals("GET /v1/kv/")) {
            byte[] json = request.pretty() ? Json.writePretty(Json.tree(body)) : body;
            return ApiResponse.json(json).withIndex(index.get());
        }
        byte[] value = values.get(request.name());
        return value == null
                ? ApiResponse.empty(404).withIndex(index.get())
                : ApiResponse.json(request.has("raw") ? value : Json.write(value))
                        .withIndex(index.get());
    }

    @Override
    public Optional<String> leaderAddress() {
        return Optional.of("127.0.0.1:8300");
    }

    @Override
    public List<String> peers() {
        return List.of("127.0.0.1:8300");
    }
}
