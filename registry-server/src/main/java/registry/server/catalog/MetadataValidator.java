package registry.server.catalog;

import java.util.Map;
import java.util.Optional;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;
import registry.api.ApiException;

/** The validator of node and service metadata. The rules are based on Consul 1.9.8. */
public final class MetadataValidator {
    private static final int MAX_PAIRS = 64;
    private static final int MAX_KEY_LENGTH = 128;
    private static final int MAX_VALUE_LENGTH = 512;
    private static final String RESERVED_PREFIX = "consul-";

    /**
     * The pattern that a metadata key must match. Unlike Consul's pattern, it allows dots, which
     * are common in Java property names.
     */
    private static final Pattern KEY = Pattern.compile("[a-zA-Z0-9._-]+");

    private MetadataValidator() {}

    /** Returns the first validation error, or empty if the metadata is valid or null. */
    public static Optional<String> validationError(@Nullable Map<String, String> meta) {
        if (meta != null && meta.size() > MAX_PAIRS) {
            return Optional.of(
                    "Node metadata cannot contain more than " + MAX_PAIRS + " key/value pairs");
        }
        for (Map.Entry<String, String> pair :
                meta == null ? Map.<String, String>of().entrySet() : meta.entrySet()) {
            String error = validationError(pair.getKey(), pair.getValue());
            if (!error.isEmpty()) {
                return Optional.of(
                        "Couldn't load metadata pair ('%s', '%s'): %s"
                                .formatted(pair.getKey(), pair.getValue(), error));
            }
        }
        return Optional.empty();
    }

    /**
     * Validates metadata.
     *
     * @param errorPrefix the start of the error message
     * @throws ApiException if the metadata is invalid
     */
    static void check(String errorPrefix, @Nullable Map<String, String> meta) {
        validationError(meta)
                .ifPresent(error -> {
                    throw ApiException.rejected(errorPrefix + ": " + error);
                });
    }

    private static String validationError(String key, String value) {
        if (key.isEmpty()) {
            return "Key cannot be blank";
        }
        if (!KEY.matcher(key).matches()) {
            return "Key contains invalid characters";
        }
        if (key.length() > MAX_KEY_LENGTH) {
            return "Key is too long (limit: " + MAX_KEY_LENGTH + " characters)";
        }
        if (key.startsWith(RESERVED_PREFIX)) {
            return "Key prefix '" + RESERVED_PREFIX + "' is reserved for internal use";
        }
        return value.length() > MAX_VALUE_LENGTH
                ? "Value is too long (limit: " + MAX_VALUE_LENGTH + " characters)"
                : "";
    }
}
