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

/** Blocking queries that wait in a fake server until the test completes them. */
final class HeldReads {
    private final List<CompletableFuture<ApiResponse>> held = new CopyOnWriteArrayList<>();
    private final AtomicInteger dropped = new AtomicInteger();

    /** Starts a read on a new virtual thread. */
    static FutureTask<ApiResponse> begin(ServerClient servers, ServerRequest request) {
        var task = new FutureTask<>(() -> servers.call(request));
        Thread.startVirtualThread(task);
        return task;
    }

    /** Blocks the calling server thread until the test completes the read. */
    ApiResponse hold() throws InterruptedException {
        var answer = new CompletableFuture<ApiResponse>();
        held.add(answer);
        try {
            return answer.get();
        } catch (InterruptedException e) {
            dropped.incrementAndGet();
            throw e;
        } catch (ExecutionException e) {
            throw ApiException.of(e);
        } finally {
            held.remove(answer);
        }
    }

    void answer(ApiResponse reply) {
        held.forEach(answer -> answer.complete(reply));
    }

    int size() {
        return held.size();
    }

    /** Returns the number of reads that were interrupted. */
    int dropped() {
        return dropped.get();
    }
}
