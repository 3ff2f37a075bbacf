package registry.server.authmethod;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;
import static registry.server.authmethod.TestIssuer.OTHER;
import static registry.server.authmethod.TestIssuer.TRUSTED;
import static registry.server.authmethod.TestIssuer.base64;
import static registry.server.authmethod.TestIssuer.claims;
import static registry.server.authmethod.TestIssuer.signingInput;

import com.sun.net.httpserver.Headers;
import com.sun.net.httpserver.HttpServer;
import java.io.ByteArrayInputStream;
import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.stream.Stream;
import javax.crypto.Mac;
import javax.crypto.spec.SecretKeySpec;
import org.assertj.core.api.ThrowableAssert.ThrowingCallable;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import registry.api.AclGrants;
import registry.api.AclToken;
import registry.api.ApiException;
import registry.api.json.Json;
import registry.common.acl.DefaultPolicy;
import registry.rpc.Consistency;
import registry.rpc.Credential;
import registry.rpc.ServerRequest;
import registry.server.TestServer;
import registry.server.acl.AclTables;
import registry.server.config.AclConfig;
import registry.server.fsm.Fsm;
import registry.server.snapshot.SnapshotArchive;
import registry.server.snapshot.SnapshotEndpoint;
import registry.server.state.State;
import registry.server.state.Tx;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.node.NullNode;

/** Tests auth methods, binding rules, login and logout on a server with a default-deny policy. */
@Tag("verify")
final class LoginTest {
    private static final String ROOT = "root";
    private static final String BAD_SIGNATURE = "verifies the JWT's signature";

    @TempDir
    private Path dataDir;

    @AutoClose
    private TestServer test;

    private HttpServer jwksServer;
    private volatile byte[] jwks;
    private volatile Headers jwksRequest;
    private final AtomicInteger fetches = new AtomicInteger();
    private String ruleId;

    @BeforeEach
    void start() {
        test = new TestServer(dataDir, AclConfig.enabledWith(DefaultPolicy.DENY).withInitialManagement(ROOT));
        await().pollInterval(Duration.ofMillis(10))
                .ignoreExceptions()
                .until(() -> read("policies", "").toString().contains("global-read-only"));
        configure(Map.of());
        ruleId = rule("service", "${value.service}", "service in value")
                .path("ID")
                .asString();
    }

    @AfterEach
    void stopJwksServer() {
        if (jwksServer != null) {
            jwksServer.stop(0);
        }
    }

    @Test
    void tokenRegistersOnlyItsOwnServiceUntilLogout() {
        JsonNode token = test.write(
                "POST /v1/acl/login",
                "",
                Map.of("AuthMethod", "NOMAD", "BearerToken", TRUSTED.sign(claims()) + "\n", "Meta", Map.of("a", "b")));
        assertThat(token.path("AuthMethod").asString()).isEqualTo("nomad");
        assertThat(token.path("Local").asBoolean()).isTrue();
        assertThat(token.path("Description").asString()).isEqualTo("token created via login: {\"a\":\"b\"}");
        assertThat(canWriteService(token, "web")).isTrue();
        assertThat(canWriteService(token, "db")).isFalse();

        assertThat(logout(secret(token)).asBoolean()).isTrue();
        assertFails("ACL not found", () -> canWriteService(token, "web"));
    }

    @Test
    void loginIgnoresTheTokenOfItsRequest() {
        var body = Map.of("AuthMethod", "nomad", "BearerToken", TRUSTED.sign(claims()));
        assertThat(canWriteService(test.as("deleted").write("POST /v1/acl/login", "", body), "web"))
                .isTrue();
    }

    @Test
    void logoutDeletesOnlyLoginTokens() {
        assertFails("not created by a login", () -> logout(ROOT));
        assertFails("ACL not found", () -> logout(""));
    }

    @Test
    void deniesUnsignedAndMalformedTokens() {
        for (String algorithm : List.of("none", "None", "NONE")) {
            String input = signingInput(Map.of("alg", algorithm), claims());
            assertDenied("not a signed JWT", input + ".");
            assertDenied("Permission denied", input + ".AAAA");
        }
        for (String header :
                List.of("null", "[]", "{}", "{\"alg\":1}", "{\"alg\":null}", "{\"a\":" + "[".repeat(10_000))) {
            assertDenied("not a signed JWT", base64(header.getBytes(UTF_8)) + ".e30.AAAA");
        }
        for (String jwt : List.of("", "..", "a.b", "a.b.c.d.e", signingInput(Map.of("alg", "RS256"), claims()) + ".")) {
            assertDenied("not a signed JWT", jwt);
        }
        assertDenied("not a JSON object", TRUSTED.sign(List.of(1)));
    }

    @Test
    void deniesAlgorithmConfusion() throws Exception {
        String input = signingInput(Map.of("alg", "HS256"), claims());
        for (byte[] secret : List.of(
                TRUSTED.pem().getBytes(UTF_8), TRUSTED.keys().getPublic().getEncoded())) {
            Mac mac = Mac.getInstance("HmacSHA256");
            mac.init(new SecretKeySpec(secret, "HmacSHA256"));
            assertDenied("(alg)", input + "." + base64(mac.doFinal(input.getBytes(UTF_8))));
        }
        assertDenied("(alg)", TRUSTED.sign(Map.of("alg", "RS512"), claims(), "SHA512withRSA"));
        configure(Map.of("JWTSupportedAlgs", List.of("RS256", "ES256")));
        assertDenied(BAD_SIGNATURE, TRUSTED.sign(Map.of("alg", "ES256"), claims(), "SHA256withRSA"));
    }

    @Test
    void deniesForeignKeysAndAlteredTokens() {
        assertDenied(BAD_SIGNATURE, OTHER.sign(claims()));
        assertDenied(BAD_SIGNATURE, OTHER.sign(Map.of("alg", "RS256", "jwk", OTHER.jwk()), claims(), "SHA256withRSA"));
        assertDenied(
                BAD_SIGNATURE,
                TRUSTED.sign(Map.of("alg", "RS256", "crit", List.of("x"), "x", 1), claims(), "SHA256withRSA"));
        String[] parts = TRUSTED.sign(claims()).split("\\.", -1);
        assertDenied(BAD_SIGNATURE, parts[0] + "." + base64(Json.write(claims("service", "db"))) + "." + parts[2]);
    }

    @Test
    void verifiesEcdsaAndDeniesZeroSignature() {
        TestIssuer ecdsa = TestIssuer.generate("ec", "EC", 256);
        configure(Map.of(
                "JWTValidationPubKeys", List.of(TRUSTED.pem(), ecdsa.pem()), "JWTSupportedAlgs", List.of("ES256")));
        var header = Map.of("alg", "ES256");
        assertAccepted(ecdsa.sign(header, claims(), "SHA256withECDSAinP1363Format"));
        assertDenied(BAD_SIGNATURE, signingInput(header, claims()) + "." + base64(new byte[64]));
    }

    @Test
    void deniesWrongIssuerOrAudience() {
        assertDenied("(iss)", TRUSTED.sign(claims("iss", "other")));
        assertDenied("(iss)", TRUSTED.sign(claims("iss", null)));
        assertDenied("(aud)", TRUSTED.sign(claims("aud", "vault.io")));
        assertDenied("(aud)", TRUSTED.sign(claims("aud", null)));
        assertDenied("(aud)", TRUSTED.sign(claims("aud", Map.of("a", "consul.io"))));
        assertAccepted(TRUSTED.sign(claims("aud", List.of("vault.io", "consul.io"))));

        configure(Map.of("BoundAudiences", List.of()));
        assertDenied("(aud)", TRUSTED.sign(claims()));
        assertAccepted(TRUSTED.sign(claims("aud", null)));
    }

    @Test
    void deniesTokenOutsideItsValidityPeriod() {
        long now = Instant.now().getEpochSecond();
        assertDenied("expired", TRUSTED.sign(claims("nbf", now - 900, "exp", now - 61)));
        assertDenied("expired", TRUSTED.sign(claims("exp", 0)));
        assertDenied("expired", TRUSTED.sign(claims("nbf", now - 211, "exp", null)));
        assertDenied("not valid yet", TRUSTED.sign(claims("nbf", now + 900)));
        assertDenied("not valid yet", TRUSTED.sign(claims("iat", now + 900)));
        assertDenied("not valid yet", TRUSTED.sign(claims("nbf", Long.MAX_VALUE)));
        assertDenied("none of the claims", TRUSTED.sign(claims("nbf", null, "exp", null)));
        assertDenied("not a number", TRUSTED.sign(claims("exp", "never")));
        assertAccepted(TRUSTED.sign(claims("exp", null)));
        assertAccepted(TRUSTED.sign(claims("iat", NullNode.instance, "exp", NullNode.instance)));
        assertDenied("expired", TRUSTED.sign(claims("nbf", now - 211, "exp", NullNode.instance)));

        String justExpired = TRUSTED.sign(claims("nbf", now - 900, "exp", now - 61));
        configure(Map.of("ClockSkewLeeway", "10m"));
        assertAccepted(justExpired);
        configure(Map.of("ClockSkewLeeway", "-1s"));
        assertDenied("expired", TRUSTED.sign(claims("exp", now - 1)));
    }

    @Test
    void acceptsStringInPlaceOfListInConfig() {
        configure(Map.of("BoundAudiences", "other", "JWTValidationPubKeys", TRUSTED.pem()));

        assertAccepted(TRUSTED.sign(claims("aud", "other")));
        assertDenied("audience", TRUSTED.sign(claims("aud", "consul.io")));
    }

    @Test
    void claimsCannotInjectRulesOrNames() {
        for (String name : List.of(
                "web\" { policy = \"write\" } acl = \"write",
                "",
                "*",
                "web\n",
                "a/b",
                "${value.team}",
                "$0",
                "\u212Aafka",
                "a".repeat(257))) {
            assertDenied("not a valid name", TRUSTED.sign(claims("service", name)));
        }
        assertDenied("invalid name", TRUSTED.sign(claims("service", "-web")));
        assertDenied("not a string", TRUSTED.sign(claims("service", List.of("web", "db"))));

        rule("policy", "${value.team}", "");
        rule("role", "admins", "value.team == ops");
        admin("PUT /v1/acl/role", "", Map.of("Name", "admins"));
        assertDenied(
                "no binding rule", TRUSTED.sign(claims("service", null, "org", Map.of("team", "global-management"))));
        assertDenied("no binding rule", TRUSTED.sign(claims("service", null)));
    }

    @Test
    void bindsEveryTypeAndSkipsMissingRoles() {
        admin("PUT /v1/acl/role", "", Map.of("Name", "team-ops"));
        admin("PUT /v1/acl/policy", "", Map.of("Name", "readers"));
        rule("role", "team-${value.team}", "");
        rule("role", "missing", "");
        rule("policy", "readers", "dev in list.groups");
        rule("node", "${value.service}-1", "");
        rule("node", "unselected", "admin in list.groups");
        admin(
                "PUT /v1/acl/binding-rule",
                "",
                Map.of(
                        "AuthMethod",
                        "nomad",
                        "BindType",
                        "templated-policy",
                        "BindName",
                        "builtin/service",
                        "BindVars",
                        Map.of("Name", "${value.team}")));

        JsonNode token = login(TRUSTED.sign(claims("org", Map.of("team", "Ops"), "groups", List.of("dev"))));

        assertThat(token.path("Roles").findValuesAsString("Name")).containsExactly("team-ops");
        assertThat(token.path("Policies").findValuesAsString("Name")).containsExactly("readers");
        assertThat(token.findValuesAsString("NodeName")).containsExactly("web-1");
        assertThat(canWriteService(token, "ops")).isTrue();
    }

    @ParameterizedTest
    @CsvSource({"policy, Policies", "role, Roles"})
    void bindsExactNameOrTheOnlyOneThatDiffersInCase(String type, String links) {
        rule(type, "${value.team}", "");
        String jwt = TRUSTED.sign(claims("org", Map.of("team", "Ops")));

        admin("PUT /v1/acl/" + type, "", Map.of("Name", "Ops"));
        assertThat(login(jwt).path(links).findValuesAsString("Name")).containsExactly("Ops");
        admin("PUT /v1/acl/" + type, "", Map.of("Name", "OPS"));
        assertThat(login(jwt).path(links)).isEmpty();
        admin("PUT /v1/acl/" + type, "", Map.of("Name", "ops"));
        assertThat(login(jwt).path(links).findValuesAsString("Name")).containsExactly("ops");
    }

    @Test
    void responsesSpellTemplateVariableInLowercase() {
        var body = Map.of("BindType", "templated-policy", "BindName", "builtin/node", "BindVars", Map.of("Name", "n"));

        assertThat(List.of(
                        admin("PUT /v1/acl/binding-rule/", ruleId, body),
                        read("binding-rule/", ruleId),
                        read("binding-rules", ""),
                        login(TRUSTED.sign(claims()))))
                .allSatisfy(response -> assertThat(response.toString()).contains(":{\"name\":\"n\"}"));
    }

    @Test
    void claimWithoutElementsIsEmpty() {
        rule("node", "member", "list.groups is not empty");
        rule("node", "guest", "list.groups is empty");

        assertThat(boundNodes(claims())).containsExactly("guest");
        for (Object none : List.of(NullNode.instance, List.of(), "", List.of(""))) {
            assertThat(boundNodes(claims("groups", none))).as("%s", none).containsExactly("guest");
        }
        assertThat(boundNodes(claims("groups", "dev"))).containsExactly("member");
    }

    @Test
    void numericClaimIsComparedAsInteger() {
        rule("node", "other", "value.team != 1000");

        assertThat(boundNodes(claims("org", Map.of("team", 1000.0)))).isEmpty();
        assertThat(boundNodes(claims("org", Map.of("team", 1001)))).containsExactly("other");
    }

    private List<String> boundNodes(Map<String, Object> claims) {
        return login(TRUSTED.sign(claims)).findValuesAsString("NodeName");
    }

    @Test
    void rejectsOversizedRequestsAndUnknownMethods() {
        assertFails("too large", () -> login(TRUSTED.sign(claims("x", "x".repeat(LoginHandler.MAX_REQUEST_BYTES)))));
        assertFails(
                "Invalid Meta",
                () -> test.write(
                        "POST /v1/acl/login",
                        "",
                        Map.of("AuthMethod", "nomad", "Meta", Map.of("a", "x".repeat(LoginHandler.MAX_META_BYTES)))));
        assertFails(
                "auth method \"x\" not found", () -> test.write("POST /v1/acl/login", "", Map.of("AuthMethod", "x")));
    }

    @Test
    void limitsTokensOfOneJwtWithoutAffectingOthers() {
        String jwt = TRUSTED.sign(claims());
        JsonNode first = login(jwt);
        for (int i = 1; i < AuthMethodOp.Login.MAX_TOKENS_PER_JWT; i++) {
            login(jwt);
        }
        long index = state().index();
        assertFails("this JWT has reached the limit", () -> login(jwt));
        assertFails("this JWT has reached the limit", () -> login(jwt + "=="));
        assertThat(state().index()).isEqualTo(index);
        assertAccepted(TRUSTED.sign(claims("service", "db")));
        logout(secret(first));
        assertAccepted(jwt);
    }

    @Test
    void loginCommandEnforcesMethodLimitAndDetectsChangedMethod() {
        State state = state();
        var tx = new Tx(state, state.index() + 1, state.time());
        assertFails("changed during the login", () -> new AuthMethodOp.Login(token("stale"), 0, 1).apply(tx));
        for (int i = 1; i < AuthMethodOp.Login.MAX_TOKENS_PER_METHOD; i++) {
            AclTables.put(tx, token("token" + i), 0);
        }
        new AuthMethodOp.Login(token("last"), 0, state.index()).apply(tx);
        assertFails(
                "auth method \"nomad\" has reached the limit",
                () -> new AuthMethodOp.Login(token("excess"), 0, state.index()).apply(tx));
    }

    @Test
    void deletingMethodDeletesOnlyItsRulesAndTokens() {
        admin("PUT /v1/acl/auth-method", "", Map.of("Name", "other", "Type", "jwt", "Config", config(Map.of())));
        admin("PUT /v1/acl/binding-rule", "", Map.of("AuthMethod", "other", "BindType", "service", "BindName", "db"));
        JsonNode kept = test.write(
                "POST /v1/acl/login", "", Map.of("AuthMethod", "other", "BearerToken", TRUSTED.sign(claims())));
        JsonNode deleted = login(TRUSTED.sign(claims()));
        assertThat(read("tokens", "", "authmethod=nomad").findValuesAsString("SecretID"))
                .containsExactly(secret(deleted));

        admin("DELETE /v1/acl/auth-method/", "Nomad", "");

        assertFails("ACL not found", () -> canWriteService(deleted, "web"));
        assertThat(canWriteService(kept, "db")).isTrue();
        assertThat(read("auth-methods", "").findValuesAsString("Name")).containsExactly("other");
        assertThat(read("binding-rules", "").findValuesAsString("AuthMethod")).containsExactly("other");
    }

    @Test
    void loginTokenCannotBeDetachedFromItsMethod() {
        String id = login(TRUSTED.sign(claims())).path("AccessorID").asString();
        assertThat(admin("PUT /v1/acl/token/", id, Map.of("Local", true))
                        .path("AuthMethod")
                        .asString())
                .isEqualTo("nomad");
        assertFails(
                "Cannot change AuthMethod",
                () -> admin("PUT /v1/acl/token/", id, Map.of("Local", true, "AuthMethod", "x")));
        assertFails("Cannot clone", () -> admin("PUT /v1/acl/token/*/clone", id, Map.of()));
        assertFails("disallowed outside of Login", () -> admin("PUT /v1/acl/token", "", Map.of("AuthMethod", "nomad")));
    }

    @Test
    void methodSetsLifetimeAndLocalityOfTokens() {
        JsonNode method = admin(
                "PUT /v1/acl/auth-method/",
                "nomad",
                Map.of("MaxTokenTTL", "5m", "TokenLocality", "global", "Config", config(Map.of())));
        assertThat(method.path("MaxTokenTTL").asString()).isEqualTo("5m0s");
        JsonNode token = login(TRUSTED.sign(claims()));
        assertThat(token.path("Local").asBoolean()).isFalse();
        assertThat(Instant.parse(token.path("ExpirationTime").asString()))
                .isEqualTo(Instant.parse(token.path("CreateTime").asString()).plusSeconds(300));
        assertThat(AclTables.nextDeadline(state())).isPresent();
    }

    @Test
    void rejectsInvalidMethodsAndRules() {
        assertFails(
                "the only supported type is \"jwt\"",
                () -> admin(
                        "PUT /v1/acl/auth-method",
                        "",
                        Map.of("Name", "k", "Type", "kubernetes", "Config", Map.of("Host", "h"))));
        assertFails("invalid Name", () -> admin("PUT /v1/acl/auth-method", "", Map.of("Name", "a b", "Type", "jwt")));
        assertFails("MaxTokenTTL", () -> admin("PUT /v1/acl/auth-method/", "nomad", Map.of("MaxTokenTTL", "1s")));
        assertFails("\"HS256\"", () -> configure(Map.of("JWTSupportedAlgs", List.of("HS256"))));
        assertFails("\"none\"", () -> configure(Map.of("JWTSupportedAlgs", List.of("none"))));
        assertFails("exactly one", () -> configure(Map.of("JWKSURL", "http://a")));
        assertFails(
                "not an http",
                () -> configure(Map.of("JWKSURL", "file:///etc/passwd", "JWTValidationPubKeys", List.of())));
        assertFails("OIDCDiscoveryURL is not supported", () -> configure(Map.of("OIDCDiscoveryURL", "http://a")));
        assertFails("not supported", () -> configure(Map.of("oidcdiscoveryurl", "http://a")));
        configure(Map.of("OIDCDiscoveryURL", "", "OIDCDiscoveryCACert", ""));
        assertFails("JWTValidationPubKeys[0]", () -> configure(Map.of("JWTValidationPubKeys", List.of("secret"))));
        assertFails(
                "2048",
                () -> configure(Map.of(
                        "JWTValidationPubKeys",
                        List.of(TestIssuer.generate("", "RSA", 1024).pem()))));
        assertFails("BindType", () -> rule("group", "a", ""));
        assertFails("ClaimMappings", () -> rule("service", "${value.unmapped}", ""));
        assertFails("invalid BindName", () -> rule("role", "${list.groups}", ""));
        assertFails("no such template", () -> rule("templated-policy", "builtin/x", ""));
        assertFails("Selector \"other\" is not valid", () -> rule("service", "a", "other == 1"));
        assertFails("immutable", () -> admin("PUT /v1/acl/binding-rule/", ruleId, Map.of("AuthMethod", "x")));
        assertFails("cannot find auth method", () -> admin("PUT /v1/acl/binding-rule", "", Map.of("AuthMethod", "x")));
    }

    @Test
    void snapshotArchiveContainsMethodsRulesAndTokens() {
        login(TRUSTED.sign(claims()));
        State saved = state();
        assertThat(Json.tree(Json.write(AuthMethodTables.method(saved, "nomad"))))
                .isEqualTo(read("auth-method/", "nomad"));
        assertThat(Json.tree(Json.write(AuthMethodTables.rulesOf(saved, "nomad"))))
                .hasSize(1)
                .isEqualTo(read("binding-rules", ""));
        assertThat(AclTables.loginTokenIds(saved, "nomad")).hasSize(1);
        assertThat(saved.featureLevel()).isEqualTo(AclToken.AUTH_METHOD_LEVEL);
    }

    @Test
    void followsKeyRotationAndLimitsFetches() throws IOException {
        useJwks(TRUSTED);
        assertAccepted(TRUSTED.sign(claims()));
        publish(TRUSTED, OTHER);
        for (int i = 0; i < 10; i++) {
            assertDenied(BAD_SIGNATURE, new TestIssuer("unknown" + i, OTHER.keys()).sign(claims()));
        }
        assertThat(fetches).hasValue(1);

        advance(JwksCache.MIN_FETCH_INTERVAL);
        assertAccepted(OTHER.sign(claims()));
        publish(OTHER);
        advance(JwksCache.REFRESH_INTERVAL);
        await().untilAsserted(() -> assertDenied(BAD_SIGNATURE, TRUSTED.sign(claims())));
        assertThat(fetches).hasValue(3);
    }

    @Test
    void newLeaderLogsInWithKeysThatItFetchedAsFollower() throws IOException {
        useJwks(TRUSTED);
        await().until(() -> fetches.get() == 1);
        assertAccepted(TRUSTED.sign(claims()));
        // This login waits for the fetch to end.
        assertDenied(BAD_SIGNATURE, OTHER.sign(claims()));
        test.consensus.depose();
        publish(OTHER);
        advance(JwksCache.REFRESH_INTERVAL);
        await().until(() -> fetches.get() == 2);

        test.consensus.elect();
        assertAccepted(OTHER.sign(claims()));
        assertThat(fetches).hasValue(2);
    }

    @Test
    void usesCachedKeysForLimitedTimeWhileFetchesFail() throws IOException {
        useJwks(TRUSTED);
        assertAccepted(TRUSTED.sign(claims()));
        // This login waits for the fetch to end.
        assertDenied(BAD_SIGNATURE, OTHER.sign(claims()));
        jwks = Json.write(Map.of("keys", List.of(TRUSTED.jwk()), "padding", "x".repeat(JwksCache.MAX_RESPONSE_BYTES)));
        advance(JwksCache.REFRESH_INTERVAL);
        await().until(() -> fetches.get() == 2);
        // This login waits for the fetch to end.
        assertDenied(BAD_SIGNATURE, OTHER.sign(claims()));
        assertAccepted(TRUSTED.sign(claims()));

        advance(JwksCache.MAX_KEY_AGE);
        assertFails("failed to fetch the keys", () -> login(TRUSTED.sign(claims())));
        assertFails("failed to fetch the keys", () -> login(TRUSTED.sign(claims())));
        assertThat(fetches).hasValue(3);
    }

    @Test
    void sendsCredentialsOfJwksUrl() throws IOException {
        useJwks(TRUSTED, "keys:p%40ss@0.0.0.0");

        assertAccepted(TRUSTED.sign(claims()));
        assertThat(jwksRequest.get("Authorization")).containsExactly("Basic a2V5czpwQHNz");
        assertThat(jwksRequest.getFirst("Host")).startsWith("127.0.0.1:");
    }

    private void useJwks(TestIssuer issuer) throws IOException {
        useJwks(issuer, "127.0.0.1");
    }

    private void useJwks(TestIssuer issuer, String userAndHost) throws IOException {
        publish(issuer);
        jwksServer = HttpServer.create(new InetSocketAddress(InetAddress.getLoopbackAddress(), 0), 0);
        jwksServer.createContext("/", exchange -> {
            try (exchange) {
                byte[] body = jwks;
                jwksRequest = exchange.getRequestHeaders();
                fetches.incrementAndGet();
                exchange.sendResponseHeaders(200, 0);
                exchange.getResponseBody().write(body);
            }
        });
        jwksServer.start();
        configure(Map.of(
                "JWTValidationPubKeys",
                List.of(),
                "JWKSURL",
                "http://" + userAndHost + ":" + jwksServer.getAddress().getPort()));
    }

    private void publish(TestIssuer... issuers) {
        jwks = Json.write(Map.of("keys", Stream.of(issuers).map(TestIssuer::jwk).toList()));
    }

    private void advance(Duration duration) {
        test.nanos.addAndGet(duration.toNanos());
    }

    /** Returns the current state, read from a snapshot archive. */
    private State state() {
        try {
            var save = ServerRequest.of(SnapshotEndpoint.SAVE, Credential.ServerAuthority.INSTANCE)
                    .with(Consistency.CONSISTENT);
            byte[] archive = test.server.call(save).body();
            return SnapshotArchive.read(new ByteArrayInputStream(archive), Fsm.TABLES)
                    .state();
        } catch (IOException | InterruptedException e) {
            throw new IllegalStateException(e);
        }
    }

    private static AclToken token(String id) {
        return new AclToken(id, id, "", List.of(), AclGrants.NONE, true, "nomad", "", "", "", 0, 0);
    }

    private static Map<String, Object> config(Map<String, ?> changes) {
        var config = new HashMap<String, Object>(Map.of(
                "JWTValidationPubKeys", List.of(TRUSTED.pem()),
                "BoundIssuer", "nomad",
                "BoundAudiences", List.of("consul.io"),
                "ClaimMappings", Map.of("service", "service", "/org/team", "team"),
                "ListClaimMappings", Map.of("groups", "groups")));
        config.putAll(changes);
        return config;
    }

    private void configure(Map<String, ?> changes) {
        admin("PUT /v1/acl/auth-method", "", Map.of("Name", "nomad", "Type", "jwt", "Config", config(changes)));
    }

    private JsonNode rule(String type, String name, String selector) {
        return admin(
                "PUT /v1/acl/binding-rule",
                "",
                Map.of("AuthMethod", "nomad", "BindType", type, "BindName", name, "Selector", selector));
    }

    private JsonNode admin(String route, String name, Object body) {
        return test.as(ROOT).write(route, name, body);
    }

    private JsonNode read(String path, String name, String... params) {
        String[] all =
                Stream.concat(Stream.of(params), Stream.of("token=" + ROOT)).toArray(String[]::new);
        return Json.tree(test.text("GET /v1/acl/" + path, name, all).getBytes(UTF_8));
    }

    private JsonNode login(String jwt) {
        return test.write("POST /v1/acl/login", "", Map.of("AuthMethod", "nomad", "BearerToken", jwt));
    }

    private JsonNode logout(String secret) {
        return test.as(secret).write("POST /v1/acl/logout", "", "");
    }

    private boolean canWriteService(JsonNode token, String service) {
        var permission = Map.of("Resource", "service", "Segment", service, "Access", "write");
        JsonNode result = test.as(secret(token)).write("POST /v1/internal/acl/authorize", "", List.of(permission));
        return result.path(0).path("Allow").asBoolean();
    }

    private static String secret(JsonNode token) {
        return token.path("SecretID").asString();
    }

    private void assertAccepted(String jwt) {
        assertThat(secret(login(jwt))).isNotEmpty();
    }

    /** Asserts that a login fails with status 403 and appends nothing to the Raft log. */
    private void assertDenied(String reason, String jwt) {
        long index = state().index();
        assertThatThrownBy(() -> login(jwt))
                .hasMessageContaining(reason)
                .isInstanceOfSatisfying(
                        ApiException.class, e -> assertThat(e.kind()).isEqualTo(ApiException.Kind.FORBIDDEN));
        assertThat(state().index()).isEqualTo(index);
    }

    private static void assertFails(String message, ThrowingCallable call) {
        assertThatThrownBy(call).isInstanceOf(ApiException.class).hasMessageContaining(message);
    }
}
