package registry.agent.rpc;

import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.FutureTask;
import java.util.concurrent.atomic.AtomicInteger;
import registry.api.ApiException;
import registry.rpc.ApiResponse;
import registry.rpc.ServerClient;
import registry.rpc.ServerRequest;

/** A test helper that keeps blocking queries pending in a fake server until the test completes them. */
final class HeldReads {
    private final List<CompletableFuture<ApiResponse>> pending = new CopyOnWriteArrayList<>();
    private final AtomicInteger interrupted = new AtomicInteger();

    /** Starts a read on a new virtual thread. */
    static FutureTask<ApiResponse> startRead(ServerClient servers, ServerRequest request) {
        var task = new FutureTask<>(() -> servers.call(request));
        Thread.startVirtualThread(task);
        return task;
    }

    /** Blocks the calling server thread until the test completes the read. */
    ApiResponse awaitResponse() throws InterruptedException {
        var future = new CompletableFuture<ApiResponse>();
        pending.add(future);
        try {
            return future.get();
        } catch (InterruptedException e) {
            interrupted.incrementAndGet();
            throw e;
        } catch (ExecutionException e) {
            throw ApiException.of(e);
        } finally {
            pending.remove(future);
        }
    }

    void completeAll(ApiResponse reply) {
        pending.forEach(future -> future.complete(reply));
    }

    int size() {
        return pending.size();
    }

    /** Returns the number of reads that were interrupted. */
    int interruptedCount() {
        return interrupted.get();
    }
}
