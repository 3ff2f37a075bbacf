package registry.server.authmethod;

import static com.fasterxml.jackson.annotation.JsonFormat.Feature.ACCEPT_SINGLE_VALUE_AS_ARRAY;

import com.fasterxml.jackson.annotation.JsonFormat;
import com.fasterxml.jackson.annotation.JsonInclude;
import com.fasterxml.jackson.annotation.JsonProperty;
import java.time.Duration;
import java.util.List;
import java.util.SortedMap;
import org.jspecify.annotations.Nullable;

/**
 * The {@code Config} of a JWT auth method, with the fields of Consul's {@code jwt} type. For each leeway setting, null
 * or zero selects the default, and a negative value means no leeway. As in Consul, a string can stand for a list with
 * one element.
 *
 * @param publicKeys the PEM-encoded public keys, or an empty list if the keys come from {@code jwksUrl}
 * @param jwksCaCert the PEM-encoded CA certificates that are trusted for {@code jwksUrl}, or an empty string to use the
 *     system's CAs
 * @param algorithms the accepted signature algorithms, or an empty list to accept only RS256
 * @param claimMappings maps a claim name or JSON pointer to a name that binding rules can refer to as
 *     {@code value.NAME}
 * @param listClaimMappings maps a claim name or JSON pointer to a name that binding rules can refer to as
 *     {@code list.NAME}
 * @param expirationLeeway how long a JWT without {@code exp} remains valid after its {@code iat} or {@code nbf} time,
 *     whichever is later
 * @param notBeforeLeeway how long before its {@code exp} time a JWT becomes valid if it has neither {@code nbf} nor
 *     {@code iat}
 */
@JsonInclude(JsonInclude.Include.NON_EMPTY)
public record JwtConfig(
        @JsonProperty("JWTValidationPubKeys") @JsonFormat(with = ACCEPT_SINGLE_VALUE_AS_ARRAY)
        List<String> publicKeys,

        @JsonProperty("JWKSURL") String jwksUrl,
        @JsonProperty("JWKSCACert") String jwksCaCert,

        @JsonProperty("JWTSupportedAlgs") @JsonFormat(with = ACCEPT_SINGLE_VALUE_AS_ARRAY)
        List<String> algorithms,

        String boundIssuer,
        @JsonFormat(with = ACCEPT_SINGLE_VALUE_AS_ARRAY) List<String> boundAudiences,
        SortedMap<String, String> claimMappings,
        SortedMap<String, String> listClaimMappings,
        @Nullable Duration expirationLeeway,
        @Nullable Duration notBeforeLeeway,
        @Nullable Duration clockSkewLeeway) {}
