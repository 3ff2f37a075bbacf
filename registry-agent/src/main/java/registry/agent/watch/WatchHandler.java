package registry.agent.watch;

import java.io.IOException;
import tools.jackson.databind.JsonNode;

/** The action that a watch performs for each result. Calls are made one at a time on the watch's thread. */
public interface WatchHandler {
    /**
     * Handles a result. Changes that occur during the call are coalesced into the next call.
     *
     * @param index the result's {@code X-Consul-Index}
     * @return true to continue watching, false to stop
     * @throws IOException if the handler fails or cannot be run
     */
    boolean handle(long index, JsonNode result) throws IOException, InterruptedException;
}
