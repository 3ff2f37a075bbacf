package registry.agent.http.route;

import registry.rpc.StreamingBody;

/**
 * A response body with no natural end, such as the log stream. It keeps writing until its thread is
 * interrupted, which happens when the client disconnects or the agent shuts down. The response is
 * then completed normally.
 */
public interface UnboundedBody extends StreamingBody {}
