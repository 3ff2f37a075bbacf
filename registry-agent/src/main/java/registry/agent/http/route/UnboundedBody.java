package registry.agent.http.route;

import registry.rpc.StreamingBody;

/**
 * The body of an answer without an end: the log. It writes and waits until its thread is
 * interrupted: the client has gone, or the agent stops. What was written is a complete answer then.
 */
public interface UnboundedBody extends StreamingBody {}
