package registry.server.feature;

import registry.server.state.FeatureLevels;
import registry.server.state.Op;
import registry.server.state.ResultType;

/**
 * The declaration of a command.
 *
 * @param code identifies the command in the Raft log, from 1 to 127; never change or reuse a code
 * @param opClass the record that is encoded as the command's JSON
 * @param resultType the codec that stores the command's result, so that a retry gets the same result
 * @param featureLevel the {@linkplain FeatureLevels feature level} that introduced the command
 */
public record CommandType<R>(int code, Class<? extends Op<R>> opClass, ResultType<R> resultType, int featureLevel) {
    public CommandType {
        if (code < 1 || code > Byte.MAX_VALUE) {
            throw new IllegalArgumentException("command code is not between 1 and 127: " + code);
        }
    }

    /** Declares a command that every server supports. */
    public static <R> CommandType<R> of(int code, Class<? extends Op<R>> opClass, ResultType<R> resultType) {
        return new CommandType<>(code, opClass, resultType, FeatureLevels.BASE);
    }

    /** Returns a copy of this declaration that requires the given feature level. */
    public CommandType<R> sinceLevel(int level) {
        return new CommandType<>(code, opClass, resultType, level);
    }
}
