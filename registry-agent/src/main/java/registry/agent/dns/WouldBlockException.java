package registry.agent.dns;

/** A signal that a query cannot be answered from memory and must be retried by a handler that may block. */
final class WouldBlockException extends RuntimeException {
    static final WouldBlockException CATALOG_QUERY = new WouldBlockException();

    /**
     * The exception for a slow query, which is a query that needs a recursor. Slow UDP queries have their own
     * concurrency limit, so that they cannot block ordinary catalog queries.
     */
    static final WouldBlockException SLOW_QUERY = new WouldBlockException();

    /** The exception for a reverse lookup that must wait for the servers, and may then need a recursor. */
    static final WouldBlockException REVERSE_LOOKUP = new WouldBlockException();

    private WouldBlockException() {
        super("query cannot be answered without blocking", null, false, false);
    }
}
