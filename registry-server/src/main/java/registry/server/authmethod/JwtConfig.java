package registry.server.authmethod;

import com.fasterxml.jackson.annotation.JsonInclude;
import com.fasterxml.jackson.annotation.JsonProperty;
import java.time.Duration;
import java.util.List;
import java.util.SortedMap;
import org.jspecify.annotations.Nullable;

/**
 * The {@code Config} of a JWT auth method, with the fields of Consul's {@code jwt} type. A null
 * leeway selects the default, and a negative one means no leeway.
 *
 * @param publicKeys PEM-encoded keys; empty if the keys come from {@code jwksUrl}
 * @param jwksCaCert the PEM-encoded CAs of {@code jwksUrl}, or empty for the system's CAs
 * @param algorithms the accepted signature algorithms, or empty for RS256
 * @param claimMappings maps a claim name or JSON pointer to its name below {@code value}
 * @param listClaimMappings maps a claim name or JSON pointer to its name below {@code list}
 * @param expirationLeeway the lifetime of a JWT without {@code exp}
 * @param notBeforeLeeway the lifetime of a JWT without {@code nbf} and {@code iat}
 */
@JsonInclude(JsonInclude.Include.NON_EMPTY)
public record JwtConfig(
        @JsonProperty("JWTValidationPubKeys") List<String> publicKeys,
        @JsonProperty("JWKSURL") String jwksUrl,
        @JsonProperty("JWKSCACert") String jwksCaCert,
        @JsonProperty("JWTSupportedAlgs") List<String> algorithms,
        String boundIssuer,
        List<String> boundAudiences,
        SortedMap<String, String> claimMappings,
        SortedMap<String, String> listClaimMappings,
        @Nullable Duration expirationLeeway,
        @Nullable Duration notBeforeLeeway,
        @Nullable Duration clockSkewLeeway) {}
