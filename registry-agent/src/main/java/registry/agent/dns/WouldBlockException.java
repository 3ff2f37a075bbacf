package registry.agent.dns;

/** Thrown on the thread that receives questions, instead of waiting: another one has to answer. */
final class WouldBlockException extends RuntimeException {
    private static final long serialVersionUID = 1L;
    static final WouldBlockException INSTANCE = new WouldBlockException();

    /** It waits for a recursor, or for all instances: names of the catalogue must not. */
    static final WouldBlockException ELSEWHERE = new WouldBlockException();

    private WouldBlockException() {
        super("not at once", null, false, false);
    }
}
