package registry.server.authmethod;

import java.security.GeneralSecurityException;
import java.time.Duration;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.regex.Pattern;
import registry.api.ApiException;
import registry.api.duration.GoDuration;
import registry.common.net.GoUrl;

/** The validator that checks an auth method before it is stored. */
public final class AuthMethodValidator {
    /** The supported algorithms. All are asymmetric, so that a public key cannot be misused as an HMAC secret. */
    private static final List<String> ALGORITHMS =
            List.of("RS256", "RS384", "RS512", "PS256", "PS384", "PS512", "ES256", "ES384", "ES512");

    private static final Pattern NAME = Pattern.compile("[A-Za-z0-9_-]{1,128}");
    private static final Duration MIN_TOKEN_TTL = Duration.ofMinutes(1);
    private static final Duration MAX_TOKEN_TTL = Duration.ofHours(24);

    private AuthMethodValidator() {}

    /** Throws an {@link ApiException} that names the first invalid field, if there is one. */
    public static void validate(AuthMethod method) {
        if (!NAME.matcher(method.name()).matches()) {
            throw invalid(
                    "invalid Name \"%s\". Only 1 to 128 alphanumeric characters, '-' and '_' are allowed",
                    method.name());
        }
        requireSupportedType(method.type());
        if (!List.of("", "local", "global").contains(method.tokenLocality())) {
            throw invalid("TokenLocality is \"%s\", but must be \"local\" or \"global\"", method.tokenLocality());
        }
        Duration ttl = method.maxTokenTtl();
        if (ttl != null && (ttl.compareTo(MIN_TOKEN_TTL) < 0 || ttl.compareTo(MAX_TOKEN_TTL) > 0)) {
            throw invalid("MaxTokenTTL is %s, but must be between 1m and 24h", GoDuration.format(ttl));
        }
        JwtConfig config = method.config();
        validateKeySource(config);
        for (String algorithm : config.algorithms()) {
            if (!ALGORITHMS.contains(algorithm)) {
                throw invalid("JWTSupportedAlgs contains \"%s\", but only %s are supported", algorithm, ALGORITHMS);
            }
        }
        validateMappings("ClaimMappings", config.claimMappings());
        validateMappings("ListClaimMappings", config.listClaimMappings());
    }

    static void requireSupportedType(String type) {
        if (!type.equals(AuthMethod.JWT)) {
            throw invalid("Type \"%s\" is not supported; the only supported type is \"jwt\"", type);
        }
    }

    private static void validateKeySource(JwtConfig config) {
        if (config.publicKeys().isEmpty() == config.jwksUrl().isEmpty()) {
            throw invalid("exactly one of JWTValidationPubKeys and JWKSURL must be set");
        }
        for (int i = 0; i < config.publicKeys().size(); i++) {
            try {
                PemParser.publicKey(config.publicKeys().get(i));
            } catch (GeneralSecurityException e) {
                throw invalid("JWTValidationPubKeys[%d]: %s", i, String.valueOf(e.getMessage()));
            }
        }
        if (!config.jwksUrl().isEmpty()) {
            try {
                JwksCache.request(config.jwksUrl());
            } catch (IllegalArgumentException e) {
                throw invalid(
                        "JWKSURL \"%s\": %s", GoUrl.withoutPassword(config.jwksUrl()), String.valueOf(e.getMessage()));
            }
        }
        if (!config.jwksCaCert().isEmpty()) {
            try {
                PemParser.certificates(config.jwksCaCert());
            } catch (GeneralSecurityException e) {
                throw invalid("JWKSCACert is not a PEM-encoded certificate: %s", String.valueOf(e.getMessage()));
            }
        }
    }

    private static void validateMappings(String field, Map<String, String> mappings) {
        var targets = new HashSet<String>();
        for (String target : mappings.values()) {
            if (!targets.add(target)) {
                throw invalid("%s maps several claims to \"%s\"", field, target);
            }
        }
    }

    private static ApiException invalid(String message, Object... values) {
        return ApiException.rejected("Invalid Auth Method: " + message, values);
    }
}
