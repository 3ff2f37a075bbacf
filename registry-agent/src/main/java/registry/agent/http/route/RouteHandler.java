package registry.agent.http.route;

import java.io.IOException;
import org.jspecify.annotations.Nullable;
import registry.rpc.ApiResponse;
import registry.rpc.RouteFlag;

/** The handler of one route, independent of the HTTP server. */
@FunctionalInterface
public interface RouteHandler {
    /**
     * Handles a request. May block on the disk, on a server or until data changes. The thread of a read is interrupted
     * if the client disconnects.
     *
     * @throws registry.api.ApiException to send an error response
     */
    ApiResponse handle(ApiRequest request) throws IOException, InterruptedException;

    /**
     * Returns the response for a {@link RouteFlag#READ} route if it is available in memory, and otherwise null. Must
     * not block, because it runs on a selector thread.
     *
     * @throws registry.api.ApiException to send an error response
     */
    default @Nullable ApiResponse tryHandle(ApiRequest request) {
        return null;
    }
}
