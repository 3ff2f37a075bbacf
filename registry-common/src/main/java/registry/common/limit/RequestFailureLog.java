package registry.common.limit;

import java.io.IOException;
import java.io.InterruptedIOException;
import java.io.UncheckedIOException;
import java.nio.channels.ClosedByInterruptException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.ExecutionException;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import registry.api.ApiException;
import tools.jackson.core.JacksonException;

/**
 * The log of unexpected exceptions in HTTP, DNS and RPC requests. Each type of exception is logged once per minute and
 * route, with its stack trace. Most exception messages are omitted, because they can quote a token or a stored value.
 * This class is thread-safe.
 */
public final class RequestFailureLog {
    private static final int MAX_CAUSES = 10;

    private final Logger log;
    private final LogRateLimiter limiter = new LogRateLimiter(Duration.ofMinutes(1));

    public RequestFailureLog(Logger log) {
        this.log = log;
    }

    /**
     * Logs a failure unless an interrupt caused it, which is how the request of a disconnected client ends.
     *
     * @param route the name of the route, without any text from the request
     */
    public void log(String route, Throwable failure) {
        List<Throwable> chain = new ArrayList<>();
        for (Throwable each = failure; each != null && chain.size() < MAX_CAUSES; each = each.getCause()) {
            chain.add(each);
        }
        if (chain.stream().noneMatch(RequestFailureLog::isInterrupt)
                && limiter.tryAcquire(route + chain.getLast().getClass().getName())) {
            Throwable redacted = null;
            for (Throwable each : chain.reversed()) {
                redacted = new RedactedException(each, redacted);
            }
            log.error("request failed unexpectedly: route=\"{}\"", route, redacted);
        }
    }

    /** Like {@link #log}, but also ignores API errors and I/O errors, such as a closed connection. */
    public void logIfBug(String route, Throwable failure) {
        if (isBug(failure)) {
            log(route, failure);
        }
    }

    private static boolean isBug(Throwable failure) {
        Throwable cause = failure.getCause();
        return switch (failure) {
            case ApiException error ->
                error.kind() == ApiException.Kind.INTERNAL && cause instanceof ExecutionException task && isBug(task);
            case ExecutionException _, UncheckedIOException _, JacksonException _ -> cause == null || isBug(cause);
            case IOException _ -> cause instanceof JacksonException && isBug(cause);
            default -> true;
        };
    }

    private static boolean isInterrupt(Throwable failure) {
        return failure instanceof InterruptedException
                || failure instanceof InterruptedIOException
                || failure instanceof ClosedByInterruptException;
    }

    /** A copy of an exception that keeps the message only of a JVM error or an original I/O error. */
    private static final class RedactedException extends Exception {
        RedactedException(Throwable original, @Nullable Throwable cause) {
            super(
                    hasSafeMessage(original)
                            ? original.toString()
                            : original.getClass().getName(),
                    cause);
            setStackTrace(original.getStackTrace());
        }

        private static boolean hasSafeMessage(Throwable failure) {
            return switch (failure) {
                case LinkageError _, VirtualMachineError _ -> true;
                default -> failure instanceof IOException && failure.getCause() == null;
            };
        }
    }
}
