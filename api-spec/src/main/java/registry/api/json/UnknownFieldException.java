package registry.api.json;

/** Signals that a JSON document contains a field or an enum constant that the target Java type does not declare. */
public final class UnknownFieldException extends RuntimeException {
    UnknownFieldException(String message) {
        super(message);
    }
}
