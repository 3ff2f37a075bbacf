package registry.agent.http.route;

import java.io.IOException;
import org.jspecify.annotations.Nullable;
import registry.rpc.ApiResponse;
import registry.rpc.RouteFlag;

/** Answers the requests of one route; independent of the HTTP server. */
@FunctionalInterface
public interface RouteHandler {
    /**
     * Answers. It may wait for a disk, a server or a change, and its thread is interrupted when the
     * client of a blocking query has gone.
     *
     * @throws registry.api.ApiException the refusal, which becomes the answer
     */
    ApiResponse answer(ApiRequest request) throws IOException, InterruptedException;

    /**
     * The answer of a route with {@link RouteFlag#READ}, if it is in memory; else null. Never
     * waits: the calling thread serves many connections.
     *
     * @throws registry.api.ApiException the refusal, which becomes the answer
     */
    default @Nullable ApiResponse now(ApiRequest request) {
        return null;
    }
}
