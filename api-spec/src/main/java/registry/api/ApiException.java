package registry.api;

import java.util.concurrent.ExecutionException;
import org.jspecify.annotations.Nullable;

/**
 * The failure of a request. Servers and agents throw this exception, and the HTTP API maps it to a status code. The
 * message is shown to the user. Messages that clients may match on are identical to Consul's.
 */
public final class ApiException extends RuntimeException {
    /** The category of an error, which determines its HTTP status and whether it can be retried. */
    public enum Kind {
        BAD_REQUEST(400),
        /** The request requires ACLs, which are disabled. */
        ACL_DISABLED(401),
        FORBIDDEN(403),
        NOT_FOUND(404),
        /** The client sent its request too slowly. */
        SLOW(408),
        TOO_LARGE(413),
        /** A well-formed request was rejected. Consul reports these errors with status 500. */
        REFUSED(500),
        /** An agent's node name or node ID belongs to another installation of the agent. */
        NAME_RESERVED(500),
        NO_LEADER(500),
        /** No server of the target datacenter has been discovered, or none has responded recently. */
        UNREACHABLE(500),
        /** Backpressure: a queue is full or a quota is exhausted. The client should retry later. */
        OVERLOADED(503),
        TIMEOUT(500),
        /** The outcome of a write is unknown. The write may or may not have been applied. */
        UNKNOWN(500),
        /** An earlier attempt of this write was applied, but its result is no longer available. */
        RESULT_LOST(500),
        INTERNAL(500);

        private final int httpStatus;

        Kind(int httpStatus) {
            this.httpStatus = httpStatus;
        }

        public int httpStatus() {
            return httpStatus;
        }

        /** Returns whether this error is a definite rejection, which means that the request had no effect. */
        public boolean isRejection() {
            return switch (this) {
                case BAD_REQUEST, ACL_DISABLED, FORBIDDEN, NOT_FOUND, TOO_LARGE, REFUSED, NAME_RESERVED -> true;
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
     * Returns a {@code BAD_REQUEST} error.
     *
     * @param values the arguments of {@link String#format}. Without arguments, the message is used as is.
     */
    public static ApiException badRequest(String message, @Nullable Object... values) {
        return of(Kind.BAD_REQUEST, message, values);
    }

    private static ApiException of(Kind kind, String message, @Nullable Object... values) {
        return new ApiException(kind, values.length == 0 ? message : message.formatted(values));
    }

    public static ApiException rejected(String message, @Nullable Object... values) {
        return of(Kind.REFUSED, message, values);
    }

    public static ApiException notFound(String message) {
        return new ApiException(Kind.NOT_FOUND, message);
    }

    /** Returns the error for a cluster without a leader. Consul 1.9.8 uses the same message. */
    public static ApiException noLeader() {
        return new ApiException(Kind.NO_LEADER, ErrorTexts.NO_LEADER);
    }

    /** Returns the error for a request to an unknown datacenter. */
    public static ApiException noPathToDatacenter() {
        return rejected("No path to datacenter");
    }

    /**
     * Returns the cause of a failed task if it is an {@code ApiException}, or else an {@code INTERNAL} error that wraps
     * the failure.
     */
    public static ApiException of(ExecutionException failed) {
        return failed.getCause() instanceof ApiException cause
                ? cause
                : new ApiException(Kind.INTERNAL, String.valueOf(failed.getMessage()), failed);
    }

    public Kind kind() {
        return kind;
    }

    /** Returns the message, or the name of the kind if there is no message. */
    public String text() {
        String message = getMessage();
        return message == null ? kind.name() : message;
    }

    /** Returns whether the ACL token does not exist. RPC carries this only in the error's text. */
    public boolean isTokenUnknown() {
        return ErrorTexts.reportsUnknownToken(text());
    }
}
