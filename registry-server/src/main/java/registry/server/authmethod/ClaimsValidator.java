package registry.server.authmethod;

import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import tools.jackson.databind.JsonNode;

/**
 * The validator for the issuer, audience and validity period of a JWT (RFC 7519, section 4.1). As in Consul, if the JWT
 * states only one end of its validity period, the other end is derived from a configurable leeway.
 */
final class ClaimsValidator {
    private static final Duration DEFAULT_LEEWAY = Duration.ofSeconds(150);
    private static final Duration DEFAULT_CLOCK_SKEW = Duration.ofSeconds(60);

    private ClaimsValidator() {}

    /**
     * Throws a FORBIDDEN {@link registry.api.ApiException} if the issuer or audience does not match the configuration,
     * or if the JWT is not valid at {@code now}.
     */
    static void validate(JwtConfig config, JsonNode claims, Instant now) {
        if (!config.boundIssuer().isEmpty()
                && !config.boundIssuer().equals(claims.path("iss").stringValue(null))) {
            throw Denials.of("the JWT's issuer (iss) does not match BoundIssuer");
        }
        validateAudience(config.boundAudiences(), claims.path("aud"));
        validatePeriod(config, claims, now.getEpochSecond());
    }

    /**
     * Rejects a JWT unless one of its audiences is in {@code BoundAudiences}. This keeps a JWT that was issued for
     * another service from being used to log in. If {@code BoundAudiences} is empty, only a JWT without an audience is
     * accepted.
     */
    private static void validateAudience(List<String> bound, JsonNode claim) {
        List<JsonNode> audiences = (claim.isArray() ? claim.valueStream() : Stream.of(claim))
                .filter(audience -> !audience.isMissingNode())
                .toList();
        boolean matches =
                audiences.stream().anyMatch(audience -> audience.isString() && bound.contains(audience.stringValue()));
        if (!matches && !(bound.isEmpty() && audiences.isEmpty())) {
            throw Denials.of("the JWT's audience (aud) does not match BoundAudiences");
        }
    }

    /**
     * Rejects a JWT that has expired or is not valid yet. The calculation uses floating point, because JWT dates may be
     * fractional or large enough to overflow an integer.
     */
    private static void validatePeriod(JwtConfig config, JsonNode claims, double now) {
        double issued = date(claims, "iat");
        double notBefore = date(claims, "nbf");
        double expires = date(claims, "exp");
        double start = Math.max(issued, notBefore);
        if (!claims.hasNonNull("exp")) {
            if (start == 0) {
                throw Denials.of("the JWT has none of the claims iat, nbf and exp; at least one is required");
            }
            expires = start + seconds(config.expirationLeeway(), DEFAULT_LEEWAY);
        } else if (start == 0) {
            start = expires - seconds(config.notBeforeLeeway(), DEFAULT_LEEWAY);
        }
        double skew = seconds(config.clockSkewLeeway(), DEFAULT_CLOCK_SKEW);
        if (now - skew >= expires) {
            throw Denials.of("the JWT has expired");
        }
        if (now + skew < start) {
            throw Denials.of("the JWT is not valid yet");
        }
    }

    /** Returns a date in seconds since the epoch, or 0 if the claim is missing or null. */
    private static double date(JsonNode claims, String name) {
        JsonNode date = claims.path(name);
        if (claims.hasNonNull(name)
                && !(date.isNumber() && Double.isFinite(date.numberValue().doubleValue()))) {
            throw Denials.of("the JWT's claim " + name + " is not a number");
        }
        return date.doubleValue(0);
    }

    private static double seconds(@Nullable Duration configured, Duration fallback) {
        return Math.max(0, (configured == null || configured.isZero() ? fallback : configured).toSeconds());
    }
}
