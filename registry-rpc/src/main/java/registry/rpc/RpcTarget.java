package registry.rpc;

/** A server that can receive one attempt of a request. The server may be remote or run in this process. */
@FunctionalInterface
public interface RpcTarget {
    /**
     * Sends one attempt and blocks until the response arrives. If the attempt fails with {@code NO_LEADER}, the request
     * may still succeed on another server. If a write fails with {@code UNKNOWN}, it may have been applied.
     * {@code NO_LEADER} and {@code OVERLOADED} mean that this attempt had no effect.
     *
     * @param retryState supplies the request ID and the time that the server may wait for a leader
     */
    ApiResponse send(ServerRequest request, RetryState retryState) throws InterruptedException;

    static RpcTarget local(ServerClient serverClient) {
        return (request, retryState) -> WriteContext.as(retryState.requestId(), () -> serverClient.call(request));
    }
}
