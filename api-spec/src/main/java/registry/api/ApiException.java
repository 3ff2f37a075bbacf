package registry.api;

import java.util.concurrent.ExecutionException;
import org.jspecify.annotations.Nullable;

/**
 * Why a request was not done. Servers and agents throw it; the HTTP API and the command line make a
 * status of it. The user reads its message, which is Consul's text where clients may match it.
 */
public final class ApiException extends RuntimeException {
    private static final long serialVersionUID = 1L;

    /** The kind of a refusal. {@link #httpStatus} is its HTTP status. */
    public enum Kind {
        BAD_REQUEST(400),
        /** Access control is off. */
        ACL_DISABLED(401),
        FORBIDDEN(403),
        NOT_FOUND(404),
        /** The client sends its request too slowly. */
        SLOW(408),
        TOO_LARGE(413),
        /** A semantic refusal that Consul answers with 500; its text is part of the contract. */
        REFUSED(500),
        NO_LEADER(500),
        /** No server of another datacenter answers, and has not for a while. */
        UNREACHABLE(500),
        /** Back-pressure: the queue before the log is full; try again later. */
        OVERLOADED(503),
        TIMEOUT(500),
        /** A write may have been applied, or not. */
        UNKNOWN(500),
        /** An earlier attempt of a write was applied, but its result was not kept. */
        RESULT_LOST(500),
        INTERNAL(500);

        private final int httpStatus;

        Kind(int httpStatus) {
            this.httpStatus = httpStatus;
        }

        public int httpStatus() {
            return httpStatus;
        }

        /**
         * Returns whether this error tells the caller that the request was examined and had no
         * effect.
         */
        public boolean isRejection() {
            return switch (this) {
                case BAD_REQUEST, ACL_DISABLED, FORBIDDEN, NOT_FOUND, TOO_LARGE, REFUSED -> true;
                default -> false;
            };
        }
    }

    private final Kind kind;

    public ApiException(Kind kind, String message) {
        super(message, null, false, false);
        this.kind = kind;
    }

    public ApiException(Kind kind, String message, Throwable cause) {
        super(message, cause);
        this.kind = kind;
    }

    /**
     * @param values what {@link String#format} puts into the message, if there are any
     */
    public static ApiException badRequest(String message, @Nullable Object... values) {
        return of(Kind.BAD_REQUEST, message, values);
    }

    private static ApiException of(Kind kind, String message, @Nullable Object... values) {
        return new ApiException(kind, values.length == 0 ? message : message.formatted(values));
    }

    public static ApiException refused(String message, @Nullable Object... values) {
        return of(Kind.REFUSED, message, values);
    }

    public static ApiException notFound(String message) {
        return new ApiException(Kind.NOT_FOUND, message);
    }

    /** The answer while no server leads. Source: Consul 1.9.8. */
    public static ApiException noLeader() {
        return new ApiException(Kind.NO_LEADER, "No cluster leader");
    }

    /** The answer to whoever names a datacenter that is not known. */
    public static ApiException noPathToDatacenter() {
        return refused("No path to datacenter");
    }

    /** What made a task fail, if that is one of these; else INTERNAL with its text. */
    public static ApiException of(ExecutionException failed) {
        return failed.getCause() instanceof ApiException known
                ? known
                : new ApiException(Kind.INTERNAL, String.valueOf(failed.getMessage()), failed);
    }

    public Kind kind() {
        return kind;
    }

    /** The message, never null. */
    public String text() {
        String message = getMessage();
        return message == null ? kind.name() : message;
    }
}
