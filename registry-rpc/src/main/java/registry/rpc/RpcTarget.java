package registry.rpc;

/**
 * A server that is asked: this one, or another over its connection. Attempts say for which
 * datacenter, and how long the server may wait for a leader.
 */
@FunctionalInterface
public interface RpcTarget {
    /**
     * Blocks until the answer is there. After NO_LEADER, another server may well have one. For a
     * write, UNKNOWN says that it may have been applied, NO_LEADER and OVERLOADED that it certainly
     * was not.
     */
    ApiResponse ask(ServerRequest request, RetryState attempts) throws InterruptedException;

    static RpcTarget local(ServerClient serverClient) {
        return (request, attempts) ->
                WriteContext.as(attempts.id(), () -> serverClient.call(request));
    }
}
