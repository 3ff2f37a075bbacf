package registry.server.txn;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.util.List;
import java.util.StringJoiner;
import org.jspecify.annotations.Nullable;
import registry.api.TxnResult;
import registry.api.json.Json;
import registry.server.state.Deterministic;
import registry.server.state.ResultType;

/**
 * The encoding of transaction results. A result is stored so that a retry of the transaction receives the same
 * response.
 */
@Deterministic
public final class TxnResultType implements ResultType<TxnResult> {
    /**
     * The JSON form of a {@link TxnResult}. It holds the rows in a {@code List} instead of an {@code Iterable}, so that
     * the rows can be decoded from JSON.
     */
    private record Stored(
            @Nullable List<TxnResult.Row> results, @Nullable List<TxnResult.Failure> errors) {}

    @Override
    public String name() {
        return "TxnResult";
    }

    /**
     * Encodes a result as JSON. Returns null as soon as the encoded rows exceed {@code maxLength} characters. Stopping
     * early matters because a transaction can read large key trees.
     */
    @Override
    public @Nullable String encode(TxnResult result, int maxLength) {
        Iterable<TxnResult.Row> results = result.results();
        if (results == null) {
            return json(new Stored(null, result.errors()));
        }
        var rows = new StringJoiner(",", "{\"Results\":[", "]}");
        for (TxnResult.Row row : results) {
            if (rows.add(json(row)).length() > maxLength) {
                return null;
            }
        }
        return rows.toString();
    }

    @Override
    public TxnResult decode(String stored) {
        Stored decoded = Json.read(stored.getBytes(UTF_8), Stored.class);
        return new TxnResult(decoded.results(), decoded.errors());
    }

    @Override
    public boolean isRolledBack(TxnResult result) {
        return result.errors() != null;
    }

    @Override
    public TxnResult rollbackWithoutDetails() {
        String message = "the transaction was rolled back; the error details were too large to store";
        return TxnResult.failed(List.of(new TxnResult.Failure(0, message)));
    }

    private static String json(Object value) {
        return new String(Json.write(value), UTF_8);
    }
}
