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

/** Reads that wait in a server until a test answers them. */
final class HeldReads {
    private final List<CompletableFuture<ApiResponse>> held = new CopyOnWriteArrayList<>();
    private final AtomicInteger dropped = new AtomicInteger();

    /** Begins a read on a thread of its own. */
    static FutureTask<ApiResponse> begin(ServerClient servers, ServerRequest request) {
        var task = new FutureTask<>(() -> servers.call(request));
        Thread.startVirtualThread(task);
        return task;
    }

    /** What a server's read returns. */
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

    /** How many were interrupted. */
    int dropped() {
        return dropped.get();
    }
}
