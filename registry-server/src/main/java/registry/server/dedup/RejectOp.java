package registry.server.dedup;

import registry.api.ApiException;
import registry.api.json.Strings;
import registry.server.state.Op;
import registry.server.state.Tx;

/**
 * A command that records the rejection of a retried write in the Raft log. It is used when an endpoint rejects the
 * retry without proposing any command. If an earlier attempt of the write reaches the log later, that attempt gets the
 * same rejection instead of being applied.
 *
 * <p>This command bypasses the feature level gate, so it must never need more than the base level.
 */
public record RejectOp(ApiException.Kind kind, String text) implements Op<Boolean> {
    private static final int MAX_TEXT_CHARS = 1_024;

    public static RejectOp of(ApiException rejection) {
        return new RejectOp(rejection.kind(), Strings.truncate(rejection.text(), MAX_TEXT_CHARS));
    }

    /** Returns whether an error is the one that this command raises. */
    public boolean raised(ApiException error) {
        return error.kind() == kind && error.text().equals(text);
    }

    @Override
    public Boolean apply(Tx tx) {
        throw new ApiException(kind, text);
    }
}
