package registry.server.catalog;

import java.nio.charset.StandardCharsets;
import java.util.Map;
import java.util.Optional;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;
import registry.api.ApiException;
import registry.server.rpc.FieldLimits;

/** The validator of node and service metadata. The rules are based on Consul 1.9.8. */
public final class MetadataValidator {
    private static final int MAX_PAIRS = 64;
    private static final int MAX_KEY_LENGTH = 128;
    private static final int CONSUL_MAX_VALUE_LENGTH = 512;
    private static final String RESERVED_PREFIX = "consul-";

    /**
     * The pattern that a metadata key must match. Unlike Consul's pattern, it allows dots, which are common in Java
     * property names.
     */
    private static final Pattern KEY = Pattern.compile("[a-zA-Z0-9._-]+");

    private MetadataValidator() {}

    /** Returns the first error in an agent's {@code node_meta}, or empty if it is valid or null. */
    public static Optional<String> nodeValidationError(@Nullable Map<String, String> meta) {
        return validationError(meta, CONSUL_MAX_VALUE_LENGTH);
    }

    /**
     * Returns the first error in service metadata, or empty if it is valid or null. Values may be longer than in
     * Consul, because Dubbo stores entire URLs in them.
     */
    public static Optional<String> validationError(@Nullable Map<String, String> meta) {
        return validationError(meta, FieldLimits.MAX_NAME_LENGTH);
    }

    /** Returns whether a valid pair also meets Consul's stricter rules. */
    public static boolean isAcceptedByConsul(String key, String value) {
        return !key.contains(".") && value.getBytes(StandardCharsets.UTF_8).length <= CONSUL_MAX_VALUE_LENGTH;
    }

    private static Optional<String> validationError(@Nullable Map<String, String> meta, int maxValueLength) {
        if (meta != null && meta.size() > MAX_PAIRS) {
            return Optional.of("Node metadata cannot contain more than " + MAX_PAIRS + " key/value pairs");
        }
        for (Map.Entry<String, String> pair :
                meta == null ? Map.<String, String>of().entrySet() : meta.entrySet()) {
            Optional<String> error = validationError(pair.getKey(), pair.getValue(), maxValueLength);
            if (error.isPresent()) {
                return Optional.of("Couldn't load metadata pair ('%s', '%s'): %s"
                        .formatted(pair.getKey(), pair.getValue(), error.get()));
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
        validationError(meta).ifPresent(error -> {
            throw ApiException.rejected(errorPrefix + ": " + error);
        });
    }

    private static Optional<String> validationError(String key, String value, int maxValueLength) {
        if (key.isEmpty()) {
            return Optional.of("Key cannot be blank");
        }
        if (!KEY.matcher(key).matches()) {
            return Optional.of("Key contains invalid characters");
        }
        if (key.length() > MAX_KEY_LENGTH) {
            return Optional.of("Key is too long (limit: " + MAX_KEY_LENGTH + " characters)");
        }
        if (key.startsWith(RESERVED_PREFIX)) {
            return Optional.of("Key prefix '" + RESERVED_PREFIX + "' is reserved for internal use");
        }
        return value.length() > maxValueLength
                ? Optional.of("Value is too long (limit: " + maxValueLength + " characters)")
                : Optional.empty();
    }
}
