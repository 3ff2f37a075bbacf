package registry.server.state;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.util.function.Function;
import org.jspecify.annotations.Nullable;
import registry.api.json.Json;

/**
 * The type of a command's result and its stored encoding. Results are stored so that a retried write receives the same
 * result as the first attempt. The name and the encoding are part of the replicated state.
 *
 * @param <R> the Java type of the result
 */
public interface ResultType<R> {
    ResultType<Boolean> BOOLEAN = scalar("Boolean", Boolean::valueOf);
    ResultType<Integer> INTEGER = scalar("Integer", Integer::valueOf);
    ResultType<String> STRING = scalar("String", text -> text);

    /** Returns the name that identifies this type in stored results. */
    String name();

    /**
     * Encodes a result as a string for storage.
     *
     * @param maxLength the length of the longest string that the caller will store. If the encoded result would be
     *     longer, an implementation may return null.
     */
    @Nullable
    String encode(R result, int maxLength);

    R decode(String stored);

    /** Returns whether a result reports that the command undid all of its changes. */
    default boolean isRolledBack(R result) {
        return false;
    }

    /**
     * Returns a placeholder for a {@linkplain #isRolledBack rolled-back} result that was too large to store. A retry of
     * the command receives this placeholder instead of the original result.
     */
    default R rollbackWithoutDetails() {
        throw new UnsupportedOperationException(name() + " has no rollback result");
    }

    /** Returns a type that encodes results with {@code toString()} and decodes them with {@code parser}. */
    private static <R> ResultType<R> scalar(String name, Function<String, R> parser) {
        return new ResultType<>() {
            @Override
            public String name() {
                return name;
            }

            @Override
            public String encode(R result, int maxLength) {
                return result.toString();
            }

            @Override
            public R decode(String stored) {
                return parser.apply(stored);
            }
        };
    }

    /** A result type that stores each result as JSON. */
    record AsJson<R>(String name, Class<R> type) implements ResultType<R> {
        @Override
        public String encode(R result, int maxLength) {
            return new String(Json.write(result), UTF_8);
        }

        @Override
        public R decode(String stored) {
            return Json.read(stored.getBytes(UTF_8), type);
        }
    }
}
