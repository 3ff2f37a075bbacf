package registry.server.catalog;

import java.util.Map;
import java.util.Optional;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;
import registry.api.ApiException;

/** The validator of node and service metadata. Source: Consul 1.9.8 */
public final class MetadataValidator {
    private static final int MAX_PAIRS = 64;
    private static final int MAX_KEY = 128;
    private static final int MAX_VALUE = 512;
    private static final String RESERVED = "consul-";

    /** The valid keys. Unlike Consul, this allows dots, which are common in Java property names. */
    private static final Pattern KEY = Pattern.compile("[a-zA-Z0-9._-]+");

    private MetadataValidator() {}

    /** Returns the first validation error, or empty if the metadata is valid or null. */
    public static Optional<String> fault(@Nullable Map<String, String> meta) {
        if (meta != null && meta.size() > MAX_PAIRS) {
            return Optional.of(
                    "Node metadata cannot contain more than " + MAX_PAIRS + " key/value pairs");
        }
        for (Map.Entry<String, String> pair :
                meta == null ? Map.<String, String>of().entrySet() : meta.entrySet()) {
            String fault = fault(pair.getKey(), pair.getValue());
            if (!fault.isEmpty()) {
                return Optional.of(
                        "Couldn't load metadata pair ('%s', '%s'): %s"
                                .formatted(pair.getKey(), pair.getValue(), fault));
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
    static void check(String what, @Nullable Map<String, String> meta) {
        fault(meta)
                .ifPresent(fault -> {
                    throw ApiException.rejected(what + ": " + fault);
                });
    }

    private static String fault(String key, String value) {
        if (key.isEmpty()) {
            return "Key cannot be blank";
        }
        if (!KEY.matcher(key).matches()) {
            return "Key contains invalid characters";
        }
        if (key.length() > MAX_KEY) {
            return "Key is too long (limit: " + MAX_KEY + " characters)";
        }
        if (key.startsWith(RESERVED)) {
            return "Key prefix '" + RESERVED + "' is reserved for internal use";
        }
        return value.length() > MAX_VALUE
                ? "Value is too long (limit: " + MAX_VALUE + " characters)"
                : "";
    }
}
