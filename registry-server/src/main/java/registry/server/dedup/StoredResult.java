package registry.server.dedup;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.util.List;
import java.util.StringJoiner;
import org.jspecify.annotations.Nullable;
import registry.api.ApiException;
import registry.api.Session;
import registry.api.TxnResult;
import registry.api.json.Json;

/**
 * The result of a command, in the form in which it is kept for retries.
 *
 * @param type the {@link ApiException.Kind} of a rejection, or the simple class name of a result
 * @param value the error text or the result as text; null if only the outcome is kept
 */
record StoredResult(Outcome outcome, String type, @Nullable String value) {
    /** The maximum length of a value. A larger result keeps only its outcome. */
    static final int MAX_VALUE_CHARS = 32 << 10;

    /** The approximate memory of an entry without its value. */
    static final int OVERHEAD_BYTES = 64;

    private static final StoredResult TRUE = new StoredResult(Outcome.APPLIED, "Boolean", "true");
    private static final StoredResult FALSE = new StoredResult(Outcome.APPLIED, "Boolean", "false");

    enum Outcome {
        APPLIED,
        /** A transaction whose operations were all undone. */
        ROLLED_BACK,
        REJECTED
    }

    /** A {@link TxnResult} whose rows have been read. */
    private record Transaction(
            @Nullable List<TxnResult.Row> results, @Nullable List<TxnResult.Failure> errors) {}

    /** Returns the stored form of what a command returned, or of the error that rejected it. */
    static StoredResult of(Object result) {
        StoredResult stored =
                switch (result) {
                    case Boolean truth -> truth ? TRUE : FALSE;
                    case ApiException rejection ->
                            new StoredResult(
                                    Outcome.REJECTED, rejection.kind().name(), rejection.text());
                    case String _, Integer _, Long _ -> applied(result, result.toString());
                    case Session session -> applied(result, json(session));
                    case TxnResult txn ->
                            new StoredResult(
                                    txn.errors() == null ? Outcome.APPLIED : Outcome.ROLLED_BACK,
                                    "TxnResult",
                                    json(txn));
                    default -> applied(result, null);
                };
        return stored.value != null && stored.value.length() > MAX_VALUE_CHARS
                ? stored.outcomeOnly()
                : stored;
    }

    private static StoredResult applied(Object result, @Nullable String value) {
        return new StoredResult(Outcome.APPLIED, result.getClass().getSimpleName(), value);
    }

    private static String json(Object value) {
        return new String(Json.write(value), UTF_8);
    }

    /**
     * Returns null as soon as the rows exceed the limit, because a transaction can read large
     * trees.
     */
    private static @Nullable String json(TxnResult txn) {
        Iterable<TxnResult.Row> results = txn.results();
        if (results == null) {
            return json(new Transaction(null, txn.errors()));
        }
        var rows = new StringJoiner(",", "{\"Results\":[", "]}");
        for (TxnResult.Row row : results) {
            if (rows.add(json(row)).length() > MAX_VALUE_CHARS) {
                return null;
            }
        }
        return rows.toString();
    }

    /** Returns this result without its value. A Boolean keeps its value, which is the outcome. */
    StoredResult outcomeOnly() {
        return type.equals("Boolean") ? this : new StoredResult(outcome, type, null);
    }

    /** Returns the approximate memory that this result needs. */
    int bytes() {
        return OVERHEAD_BYTES + (value == null || type.equals("Boolean") ? 0 : 2 * value.length());
    }

    /**
     * Returns the result for a retry.
     *
     * @throws ApiException the original rejection, or {@code RESULT_LOST} if the command was
     *     applied and only that outcome was kept
     */
    Object replay() {
        if (outcome == Outcome.ROLLED_BACK && value == null) {
            return TxnResult.failed(
                    List.of(
                            new TxnResult.Failure(
                                    0,
                                    "the transaction was rolled back; the details were too large to keep")));
        }
        if (outcome == Outcome.REJECTED || value == null) {
            throw error();
        }
        byte[] json = value.getBytes(UTF_8);
        return switch (type) {
            case "Boolean" -> Boolean.valueOf(value);
            case "Integer" -> Integer.valueOf(value);
            case "Long" -> Long.valueOf(value);
            case "Session" -> Json.read(json, Session.class);
            case "TxnResult" -> {
                Transaction txn = Json.read(json, Transaction.class);
                yield new TxnResult(txn.results(), txn.errors());
            }
            default -> value;
        };
    }

    /** Returns the error that reports this outcome if no complete response can be built. */
    ApiException error() {
        return switch (outcome) {
            case APPLIED ->
                    new ApiException(
                            ApiException.Kind.RESULT_LOST,
                            "the write was applied, but its answer is lost");
            case ROLLED_BACK -> ApiException.refused("the transaction was rolled back");
            case REJECTED ->
                    new ApiException(
                            ApiException.Kind.valueOf(type),
                            value == null
                                    ? "the write was rejected; the details were too large to keep"
                                    : value);
        };
    }
}
