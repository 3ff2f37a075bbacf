package registry.agent.http.route;

import registry.rpc.StreamingBody;

/**
 * A response body with no natural end, such as the log stream. The thread that writes the body is interrupted when the
 * client disconnects or the agent shuts down. The body must then stop writing, and the response is completed normally.
 */
public interface UnboundedBody extends StreamingBody {

    /** The memory that such a body may hold for a slow client, in bytes. */
    int MAX_BYTES = 1 << 20;
}
