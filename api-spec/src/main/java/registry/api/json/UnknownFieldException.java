package registry.api.json;

/** Signals that JSON has a field or an enum constant that its Java type lacks. */
public final class UnknownFieldException extends RuntimeException {
    private static final long serialVersionUID = 1L;

    UnknownFieldException(String message) {
        super(message);
    }
}
