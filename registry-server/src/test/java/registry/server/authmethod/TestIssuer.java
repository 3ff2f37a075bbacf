package registry.server.authmethod;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.security.GeneralSecurityException;
import java.security.KeyPair;
import java.security.KeyPairGenerator;
import java.security.Signature;
import java.security.interfaces.RSAPublicKey;
import java.time.Instant;
import java.util.Base64;
import java.util.HashMap;
import java.util.Map;
import registry.api.json.Json;

/**
 * A JWT issuer for tests. It signs tokens with JDK classes only, so that the tests do not rely on the library that
 * verifies the tokens.
 */
record TestIssuer(String keyId, KeyPair keys) {
    static final TestIssuer TRUSTED = generate("first", "RSA", 2048);
    static final TestIssuer OTHER = generate("second", "RSA", 2048);

    static TestIssuer generate(String keyId, String algorithm, int bits) {
        try {
            var generator = KeyPairGenerator.getInstance(algorithm);
            generator.initialize(bits);
            return new TestIssuer(keyId, generator.generateKeyPair());
        } catch (GeneralSecurityException e) {
            throw new IllegalStateException(e);
        }
    }

    /**
     * Returns a set of valid claims with the given overrides.
     *
     * @param changes alternating claim names and values; a null value removes the claim
     */
    static Map<String, Object> claims(Object... changes) {
        long now = Instant.now().getEpochSecond();
        var claims = new HashMap<String, Object>(
                Map.of("iss", "nomad", "aud", "consul.io", "nbf", now, "exp", now + 3600, "service", "web"));
        for (int i = 0; i < changes.length; i += 2) {
            claims.put((String) changes[i], changes[i + 1]);
        }
        claims.values().removeIf(value -> value == null);
        return claims;
    }

    static String base64(byte[] bytes) {
        return Base64.getUrlEncoder().withoutPadding().encodeToString(bytes);
    }

    static String signingInput(Object header, Object claims) {
        return base64(Json.write(header)) + "." + base64(Json.write(claims));
    }

    String sign(Object claims) {
        return sign(Map.of("alg", "RS256", "kid", keyId), claims, "SHA256withRSA");
    }

    String sign(Object header, Object claims, String jdkAlgorithm) {
        try {
            String input = signingInput(header, claims);
            var signature = Signature.getInstance(jdkAlgorithm);
            signature.initSign(keys.getPrivate());
            signature.update(input.getBytes(UTF_8));
            return input + "." + base64(signature.sign());
        } catch (GeneralSecurityException e) {
            throw new IllegalStateException(e);
        }
    }

    String pem() {
        return "-----BEGIN PUBLIC KEY-----\n"
                + Base64.getMimeEncoder().encodeToString(keys.getPublic().getEncoded())
                + "\n-----END PUBLIC KEY-----\n";
    }

    Map<String, String> jwk() {
        var key = (RSAPublicKey) keys.getPublic();
        return Map.of(
                "kty",
                "RSA",
                "use",
                "sig",
                "kid",
                keyId,
                "n",
                base64(key.getModulus().toByteArray()),
                "e",
                base64(key.getPublicExponent().toByteArray()));
    }
}
