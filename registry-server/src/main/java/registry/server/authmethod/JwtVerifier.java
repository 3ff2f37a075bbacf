package registry.server.authmethod;

import com.nimbusds.jose.JOSEException;
import com.nimbusds.jose.JWSObject;
import com.nimbusds.jose.crypto.factories.DefaultJWSVerifierFactory;
import java.io.UncheckedIOException;
import java.security.GeneralSecurityException;
import java.security.PublicKey;
import java.text.ParseException;
import java.util.ArrayList;
import java.util.List;
import org.jspecify.annotations.Nullable;
import registry.api.ApiException;
import registry.api.json.Json;
import registry.common.task.Clock;
import registry.common.util.Sha256;
import tools.jackson.databind.JsonNode;

/**
 * Verifies JWTs for one configuration of an auth method. Thread-safe.
 *
 * <p>Keys come only from the configuration: the headers {@code jwk}, {@code jku}, {@code x5c} and {@code x5u} are
 * ignored. The payload is parsed only after its signature has been verified.
 */
final class JwtVerifier {
    /**
     * A verified JWT.
     *
     * @param digest the hexadecimal SHA-256 digest of the JWT's header and payload. The signature is excluded because
     *     anyone can re-encode a signature without invalidating it.
     */
    record Verified(JsonNode claims, String digest) {}

    private final JwtConfig config;
    private final Clock clock;
    private final List<PublicKey> staticKeys = new ArrayList<>();
    private final @Nullable JwksCache jwks;

    JwtVerifier(AuthMethod method, Clock clock) {
        this.clock = clock;
        config = method.config();
        jwks = config.jwksUrl().isEmpty() ? null : new JwksCache(method, clock);
        for (String pem : config.publicKeys()) {
            try {
                staticKeys.add(PemParser.publicKey(pem));
            } catch (GeneralSecurityException e) {
                throw new ApiException(ApiException.Kind.REFUSED, "the auth method has an invalid public key", e);
            }
        }
    }

    JwtConfig config() {
        return config;
    }

    /** Fetches the keys from the JWKS URL if they are due. May block. */
    void refreshKeys() throws InterruptedException {
        if (jwks != null) {
            jwks.refresh();
        }
    }

    /**
     * Verifies the signature and the registered claims. May block while it fetches keys.
     *
     * @throws ApiException FORBIDDEN if the JWT is not acceptable
     */
    Verified verify(String jwt) throws InterruptedException {
        JWSObject signed = parse(jwt);
        List<String> algorithms = config.algorithms().isEmpty() ? List.of("RS256") : config.algorithms();
        if (!algorithms.contains(signed.getHeader().getAlgorithm().getName())) {
            throw Denials.of("the JWT's algorithm (alg) is not in JWTSupportedAlgs, which defaults to RS256");
        }
        boolean isAuthentic = jwks == null
                ? staticKeys.stream().anyMatch(key -> isSignedBy(signed, key))
                : jwks.anyMatch(signed.getHeader(), key -> isSignedBy(signed, key));
        if (!isAuthentic) {
            throw Denials.of("none of the auth method's keys verifies the JWT's signature");
        }
        JsonNode claims = claims(signed);
        ClaimsValidator.validate(config, claims, clock.now());
        return new Verified(claims, Sha256.hex(signed.getSigningInput(), 32));
    }

    private static JWSObject parse(String jwt) {
        try {
            return JWSObject.parse(jwt);
        } catch (ParseException | RuntimeException e) {
            // The library reports some malformed headers with unchecked exceptions.
            throw Denials.of("the bearer token is not a signed JWT");
        }
    }

    private static boolean isSignedBy(JWSObject signed, PublicKey key) {
        try {
            return new DefaultJWSVerifierFactory()
                    .createJWSVerifier(signed.getHeader(), key)
                    .verify(signed.getHeader(), signed.getSigningInput(), signed.getSignature());
        } catch (JOSEException e) {
            return false; // The key is not of the type that the algorithm needs.
        }
    }

    private static JsonNode claims(JWSObject signed) {
        try {
            JsonNode claims = Json.tree(signed.getPayload().toBytes());
            if (claims.isObject()) {
                return claims;
            }
        } catch (UncheckedIOException e) {
            // The payload is not valid JSON. Fall through to the denial below.
        }
        throw Denials.of("the JWT's payload is not a JSON object");
    }
}
