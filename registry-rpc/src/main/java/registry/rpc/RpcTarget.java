package registry.rpc;

/**
 * A server to which one attempt of a request is sent, either in this process or over a connection.
 */
@FunctionalInterface
public interface RpcTarget {
    /**
     * Sends one attempt and blocks until the response arrives. After {@code NO_LEADER}, the request
     * may still succeed on another server. For a write, {@code UNKNOWN} means that it may have been
     * applied, while {@code NO_LEADER} and {@code OVERLOADED} mean that this attempt had no effect.
     *
     * @param retryState supplies the request ID and the time that the server may wait for a leader
     */
    ApiResponse send(ServerRequest request, RetryState retryState) throws InterruptedException;

    static RpcTarget local(ServerClient serverClient) {
        return (request, retryState) ->
                WriteContext.as(retryState.requestId(), () -> serverClient.call(request));
    }
}
