package registry.server.authmethod;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static registry.server.authmethod.TestIssuer.OTHER;
import static registry.server.authmethod.TestIssuer.TRUSTED;

import com.nimbusds.jose.JWSHeader;
import com.sun.net.httpserver.HttpServer;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import registry.api.ApiException;
import registry.api.json.Json;
import registry.common.task.Clock;

/** Tests which static keys, JWKS URLs and key sets an auth method can use. */
class KeySourcesTest {
    private static AuthMethod method(Map<String, ?> config) {
        return Json.read(Json.write(Map.of("Name", "m", "Type", "jwt", "Config", config)), AuthMethod.class);
    }

    /** Returns whether a JWT with this header and the signature of {@code TRUSTED} finds its key in the key set. */
    private static boolean findsKey(Map<String, Object> header, Object keySet) throws Exception {
        var server = HttpServer.create(new InetSocketAddress(InetAddress.getLoopbackAddress(), 0), 0);
        server.createContext("/", exchange -> {
            try (exchange) {
                exchange.sendResponseHeaders(200, 0);
                exchange.getResponseBody().write(Json.write(keySet));
            }
        });
        server.start();
        try {
            String url = "http://127.0.0.1:" + server.getAddress().getPort();
            return new JwksCache(method(Map.of("JWKSURL", url)), Clock.SYSTEM)
                    .anyMatch(JWSHeader.parse(header), TRUSTED.keys().getPublic()::equals);
        } finally {
            server.stop(0);
        }
    }

    private static Map<String, Object> with(Map<String, ?> fields, String name, Object value) {
        var changed = new HashMap<String, Object>(fields);
        changed.put(name, value);
        return changed;
    }

    private static Map<String, Object> header() {
        return Map.of("alg", "RS256", "kid", TRUSTED.keyId());
    }

    @Test
    void skipsKeysThatCannotBeParsed() throws Exception {
        var keys = List.of(
                Map.of("kty", "EC", "crv", "BP-256", "x", "AA", "y", "AA"),
                with(OTHER.jwk(), "key_ops", List.of("import")),
                Map.of("kty", "unknown"),
                Map.of(),
                TRUSTED.jwk());

        assertThat(findsKey(header(), Map.of("keys", keys))).isTrue();
        assertThat(findsKey(header(), Map.of("keys", keys.subList(0, 4)))).isFalse();
        assertThat(findsKey(header(), Map.of("keys", List.of()))).isFalse();
    }

    @Test
    void ignoresThumbprintInHeader() throws Exception {
        var header = with(header(), "x5t#S256", TestIssuer.base64(new byte[32]));
        assertThat(findsKey(header, Map.of("keys", List.of(TRUSTED.jwk())))).isTrue();
    }

    @ParameterizedTest
    @CsvSource({"kid, other", "use, enc", "alg, RS512"})
    void skipsKeyForAnotherPurpose(String field, String value) throws Exception {
        assertThat(findsKey(header(), Map.of("keys", List.of(with(TRUSTED.jwk(), field, value)))))
                .isFalse();
    }

    @Test
    void treatsResponseWithoutKeysAsFailedFetch() {
        assertThatThrownBy(() -> findsKey(header(), Map.of("error", "unavailable")))
                .hasMessageContaining("failed to fetch the keys");
    }

    @ParameterizedTest
    @CsvSource({
        "https://u:secret@my_idp/keys, without underscores",
        "https://u:secret@idp/%zz,     invalid URL escape",
        "https:///keys,                not an http or https URL",
        "ftp://idp/keys,               not an http or https URL"
    })
    void explainsWhyUrlIsRejected(String url, String cause) {
        assertThatThrownBy(() -> AuthMethodValidator.validate(method(Map.of("JWKSURL", url))))
                .isInstanceOf(ApiException.class)
                .hasMessageContaining(cause)
                .hasMessageNotContaining("secret");
    }

    @Test
    void explainsWhyLabelOfKeyIsRejected() {
        String pem = TRUSTED.pem().replace("PUBLIC KEY", "RSA PUBLIC KEY");
        assertThatThrownBy(() -> AuthMethodValidator.validate(method(Map.of("JWTValidationPubKeys", List.of(pem)))))
                .hasMessageContaining("JWTValidationPubKeys[0]: the PEM label RSA PUBLIC KEY is not supported");
    }
}
